-- +goose Up
ALTER TABLE delivery_queues
    -- Consumers that exist by now have skipped the messages from before their creation, and go on doing so.
    ADD COLUMN skips_history BOOLEAN     NOT NULL DEFAULT TRUE,
    -- What the processes that work on a queue have reported.
    ADD COLUMN lease         INTERVAL    NOT NULL DEFAULT '0',
    ADD COLUMN reported_at   TIMESTAMPTZ NOT NULL DEFAULT now(),
    ADD COLUMN progress_at   TIMESTAMPTZ NOT NULL DEFAULT now(),
    ADD COLUMN trouble_at    TIMESTAMPTZ NOT NULL DEFAULT now(),
    ADD COLUMN cause         TEXT        NOT NULL DEFAULT '',
    ADD COLUMN detail        TEXT        NOT NULL DEFAULT '';
ALTER TABLE delivery_queues ALTER COLUMN skips_history SET DEFAULT FALSE;

-- +goose Up
-- Consumers that exist by now have skipped the messages from before their creation, and go on doing so.
ALTER TABLE delivery_queues ADD COLUMN skips_history INTEGER NOT NULL DEFAULT 0;

-- What the processes that work on a queue have reported. NULL: nothing since the queue was created.
ALTER TABLE delivery_queues ADD COLUMN lease       INTEGER NOT NULL DEFAULT 0;
ALTER TABLE delivery_queues ADD COLUMN reported_at INTEGER;
ALTER TABLE delivery_queues ADD COLUMN progress_at INTEGER;
ALTER TABLE delivery_queues ADD COLUMN trouble_at  INTEGER;
ALTER TABLE delivery_queues ADD COLUMN cause       TEXT    NOT NULL DEFAULT '';
ALTER TABLE delivery_queues ADD COLUMN detail      TEXT    NOT NULL DEFAULT '';

UPDATE delivery_queues SET skips_history = 1, reported_at = unixepoch() * 1000, progress_at = unixepoch() * 1000;

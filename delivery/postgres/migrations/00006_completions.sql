-- +goose Up
-- When messages were completed, until they are purged. A row for each statement, and not for each message, costs
-- a batch next to nothing. A message that was replayed is in several rows.
CREATE TABLE delivery_completions (
    queue BIGINT      NOT NULL,
    at    TIMESTAMPTZ NOT NULL DEFAULT clock_timestamp(),
    ids   BIGINT[]    NOT NULL
);
CREATE INDEX delivery_completions_at ON delivery_completions (queue, at);
-- Without a primary key, a publication of all tables would refuse every change of a row.
ALTER TABLE delivery_completions REPLICA IDENTITY FULL;

-- Running processes write to it from now on, so it gets the privileges of the work.
-- +goose StatementBegin
DO $$
DECLARE
    privilege TEXT;
    role      TEXT;
BEGIN
    FOR privilege, role IN SELECT privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::REGROLE::TEXT END
        FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) WHERE oid = 'delivery_work'::REGCLASS
    LOOP
        EXECUTE format('GRANT %s ON delivery_completions TO %s', privilege, role);
    END LOOP;
END
$$;
-- +goose StatementEnd

-- delivery_purge deletes up to most messages that were completed before a time, and returns how many.
-- +goose StatementBegin
CREATE FUNCTION delivery_purge(of_queue BIGINT, before TIMESTAMPTZ, most INTEGER) RETURNS INTEGER
LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off AS $$
DECLARE
    -- Some rows have no message left, so more of them than messages may be needed.
    due CURSOR FOR SELECT at, ids FROM delivery_completions WHERE queue = of_queue AND at < before
        ORDER BY at LIMIT 2 * most::BIGINT + 100 FOR UPDATE SKIP LOCKED;
    room INTEGER := most;
    old  BIGINT[];
BEGIN
    FOR c IN due LOOP
        -- After a replay, a message has work or a later row.
        old := ARRAY(SELECT u.id FROM unnest(c.ids) AS u (id)
            WHERE (SELECT TRUE FROM delivery_messages m WHERE m.queue = of_queue AND m.id = u.id)
                AND (SELECT TRUE FROM delivery_work w WHERE w.id = u.id) IS NULL
                AND (SELECT TRUE FROM delivery_history h WHERE h.message = u.id AND h.what = 'replayed' AND h.at > c.at LIMIT 1) IS NULL);
        DELETE FROM delivery_messages WHERE queue = of_queue AND id = ANY (old[:room]);
        DELETE FROM delivery_history WHERE message = ANY (old[:room]);
        IF cardinality(old) > room THEN
            UPDATE delivery_completions SET ids = old[room + 1:] WHERE CURRENT OF due;
        ELSE
            DELETE FROM delivery_completions WHERE CURRENT OF due;
        END IF;
        room := room - least(cardinality(old), room);
        EXIT WHEN room = 0;
    END LOOP;
    RETURN most - room;
END
$$;
-- +goose StatementEnd

-- A trigger sees every way to complete a message, also those of running processes of earlier versions. A message
-- with a transaction of its own gets the time at which its handler began.
-- +goose StatementBegin
CREATE FUNCTION delivery_note_completions() RETURNS TRIGGER LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO delivery_completions (queue, ids) SELECT queue, array_agg(id) FROM completed GROUP BY queue;
    RETURN NULL;
END
$$;
-- +goose StatementEnd

SELECT delivery_open('delivery_purge');
SELECT delivery_pin('delivery_purge', 'delivery_note_completions');

CREATE TRIGGER delivery_completed AFTER DELETE ON delivery_work REFERENCING OLD TABLE AS completed
FOR EACH STATEMENT EXECUTE FUNCTION delivery_note_completions();

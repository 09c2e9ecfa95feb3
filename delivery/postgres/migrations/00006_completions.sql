-- +goose Up
-- When messages were completed, until they are purged. A row for each statement, and not for each message, costs
-- a batch next to nothing. A message that was replayed is in several rows.
CREATE TABLE delivery_completions (
    queue BIGINT      NOT NULL,
    at    TIMESTAMPTZ NOT NULL DEFAULT clock_timestamp(),
    ids   BIGINT[]    NOT NULL -- ascending
);
CREATE INDEX delivery_completions_at ON delivery_completions (queue, at);
CREATE INDEX delivery_completions_first ON delivery_completions (queue, (ids[1]));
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

    -- Earlier versions complete some messages without a row: those that a peer confirms, and those whose handler
    -- ran during the migration. Such a message is recognised once no row has an id as low as its own. Its age
    -- counts from its arrival, as it does in those versions.
    old := ARRAY(SELECT m.id FROM delivery_messages m
        WHERE m.queue = of_queue AND m.at < before
            AND m.id < coalesce((SELECT ids[1] FROM delivery_completions WHERE queue = of_queue ORDER BY ids[1] LIMIT 1), 9223372036854775807)
            AND (SELECT TRUE FROM delivery_work w WHERE w.id = m.id) IS NULL
        ORDER BY m.id LIMIT room FOR UPDATE SKIP LOCKED);
    DELETE FROM delivery_messages WHERE queue = of_queue AND id = ANY (old);
    DELETE FROM delivery_history WHERE message = ANY (old);
    RETURN most - room + cardinality(old);
END
$$;
-- +goose StatementEnd

-- The functions that complete messages note it, also for running processes of earlier versions. A trigger would
-- need a lock of delivery_work, which is never free while handlers drain a backlog. A message with a transaction of
-- its own gets the time at which its handler began.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION delivery_take(token BIGINT, message BIGINT, milliseconds INTEGER) RETURNS VOID
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    setting TEXT;
    result  TEXT; -- an assignment takes less time than PERFORM
BEGIN
    IF milliseconds > 0 THEN
        FOREACH setting IN ARRAY '{idle_in_transaction_session_timeout, statement_timeout}'::TEXT[] LOOP
            result := set_config(setting,
                least(milliseconds, nullif(date_part('epoch', current_setting(setting)::INTERVAL) * 1000, 0))::BIGINT::TEXT, TRUE);
        END LOOP;
        -- Neither interrupts a server that sends a result. Other systems would log every attempt to set this.
        IF current_setting('tcp_user_timeout') = '0' AND version() LIKE '%linux%' THEN
            result := set_config('tcp_user_timeout', milliseconds::TEXT, TRUE);
        END IF;
    END IF;
    WITH done AS (DELETE FROM delivery_work WHERE id = message AND fence = token RETURNING queue)
    INSERT INTO delivery_completions (queue, ids) SELECT queue, ARRAY[message] FROM done;
    IF NOT FOUND THEN
        RAISE 'message % is no longer leased to this worker', message USING ERRCODE = 'MP001';
    END IF;
END
$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE OR REPLACE FUNCTION delivery_complete(token BIGINT, ids BIGINT[]) RETURNS VOID
LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off AS $$
BEGIN
    WITH done AS (DELETE FROM delivery_work WHERE id = ANY (ids) AND fence = token RETURNING queue, id)
    INSERT INTO delivery_completions (queue, ids) SELECT queue, array_agg(id ORDER BY id) FROM done GROUP BY queue;
END
$$;
-- +goose StatementEnd

SELECT delivery_open('delivery_purge');
SELECT delivery_pin('delivery_purge', 'delivery_take', 'delivery_complete');

-- +goose Up
-- delivery_pin sets the search path of the named functions to the schema of the tables, so that the path of
-- their caller does not matter. A migration that creates or replaces a function ends with a call of it.
-- +goose StatementBegin
CREATE FUNCTION delivery_pin(VARIADIC names TEXT[]) RETURNS VOID LANGUAGE plpgsql AS $$
DECLARE
    home REGNAMESPACE := (SELECT relnamespace FROM pg_class WHERE oid = 'delivery_version'::regclass);
    f    REGPROCEDURE;
BEGIN
    FOR f IN SELECT oid FROM pg_proc WHERE pronamespace = home AND proname = ANY (names) AND proname <> 'delivery_pin'
        AND format('search_path=%s, pg_temp', home) <> ALL (coalesce(proconfig, '{}'))
    LOOP
        EXECUTE format('ALTER FUNCTION %s SET search_path = %s, pg_temp', f, home);
    END LOOP;
END
$$;
-- +goose StatementEnd

-- delivery_take begins the transaction of a message's handler. It lowers the transaction's timeouts to
-- milliseconds, unless that is 0, and deletes the message's work, which stays locked until the transaction ends.
-- It reports a lost lease as an error, because a client that sends it together with BEGIN sees no result.
-- +goose StatementBegin
CREATE FUNCTION delivery_take(token BIGINT, message BIGINT, milliseconds INTEGER) RETURNS VOID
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
    DELETE FROM delivery_work WHERE id = message AND fence = token;
    IF NOT FOUND THEN
        RAISE 'message % is no longer leased to this worker', message USING ERRCODE = 'MP001';
    END IF;
END
$$;
-- +goose StatementEnd

-- delivery_settle ends the lease of messages that belong to a claim and are not completed. An event is
-- 'failed', 'dead', or '' where there was no attempt.
-- +goose StatementBegin
CREATE FUNCTION delivery_settle(token BIGINT, ids BIGINT[], afters INTERVAL[], abandoneds BOOLEAN[], events TEXT[], reasons TEXT[])
RETURNS VOID LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off AS $$
DECLARE
    o    RECORD;
    made INTEGER;
BEGIN
    FOR o IN SELECT * FROM unnest(ids, afters, abandoneds, events, reasons) AS o (id, after, abandoned, event, reason) LOOP
        UPDATE delivery_work SET fence = 0, abandoned = o.abandoned, ready = o.after <= '0' AND o.event <> 'dead',
            attempts = CASE o.event WHEN '' THEN attempts - 1 ELSE attempts END,
            available_at = CASE o.event WHEN 'dead' THEN 'infinity' ELSE clock_timestamp() + o.after END
        WHERE id = o.id AND fence = token RETURNING attempts INTO made;
        IF FOUND AND o.event <> '' THEN
            INSERT INTO delivery_history (message, attempt, what, reason) VALUES (o.id, made, o.event, o.reason);
        END IF;
    END LOOP;
END
$$;
-- +goose StatementEnd

SELECT delivery_pin('delivery_put', 'delivery_claim', 'delivery_hold', 'delivery_complete', 'delivery_take', 'delivery_settle');

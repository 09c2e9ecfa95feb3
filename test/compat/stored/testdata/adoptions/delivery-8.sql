SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE FUNCTION public.delivery_chosen_key(of_queue bigint, message bigint) RETURNS bytea
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
BEGIN
    RETURN (SELECT chosen_key FROM delivery_messages WHERE queue = of_queue AND id = message);
END
$$;
CREATE FUNCTION public.delivery_claim(of_queue bigint, token bigint, most integer, after bytea, lease interval) RETURNS TABLE(id bigint, tenant bytea, identity bytea, topic bytea, data bytea, attempt integer, abandoned boolean)
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
#variable_conflict use_column
DECLARE
    moment  TIMESTAMPTZ := clock_timestamp();
    claimed BIGINT[]    := '{}';
    tenants BYTEA[]     := '{}';            -- that may have more messages, in the order of turns
    place   BYTEA       := after || '\x00'; -- the first name that may have the next turn
    wrapped BOOLEAN     := FALSE;
    expired BIGINT[]    := '{}';            -- of claimed, those of an expired lease
    last_fence   BIGINT;
    next_id      BIGINT;
    next_tenant  BYTEA;
    more_ids     BIGINT[];
    more_tenants BYTEA[];
BEGIN
    -- 1. Messages whose backoff or lease is over are ready.
    UPDATE delivery_work SET ready = TRUE WHERE id = ANY (ARRAY(
        SELECT id FROM delivery_work WHERE queue = of_queue AND NOT ready AND available_at <= moment
        ORDER BY available_at LIMIT 1000 FOR UPDATE SKIP LOCKED
    ));
    -- 2. One message of each tenant.
    WHILE cardinality(claimed) < most LOOP
        SELECT id, tenant, fence INTO next_id, next_tenant, last_fence FROM delivery_work
        WHERE queue = of_queue AND ready AND tenant >= place
        ORDER BY tenant, available_at, id LIMIT 1 FOR UPDATE SKIP LOCKED;
        IF NOT FOUND AND NOT wrapped THEN
            wrapped := TRUE;
            place := '';
            CONTINUE;
        END IF;
        EXIT WHEN NOT FOUND OR wrapped AND next_tenant > after;
        claimed := claimed || next_id;
        tenants := tenants || next_tenant;
        IF last_fence <> 0 THEN
            expired := expired || next_id;
        END IF;
        place := next_tenant || '\x00';
    END LOOP;
    -- 3. Equal parts of the rest, until the tenants have no more.
    WHILE cardinality(claimed) BETWEEN 1 AND most - 1 LOOP
        SELECT array_agg(p.id), array_agg(p.tenant), expired || array_agg(p.id) FILTER (WHERE p.fence <> 0)
        INTO more_ids, more_tenants, expired FROM (
            SELECT w.id, w.fence, t.tenant FROM unnest(tenants) AS t (tenant) CROSS JOIN LATERAL (
                SELECT id, fence FROM delivery_work
                WHERE queue = of_queue AND ready AND tenant = t.tenant AND id <> ALL (claimed)
                ORDER BY available_at, id LIMIT greatest(1, (most - cardinality(claimed)) / cardinality(tenants))
                FOR UPDATE SKIP LOCKED
            ) AS w LIMIT most - cardinality(claimed)
        ) AS p;
        EXIT WHEN more_ids IS NULL;
        claimed := claimed || more_ids;
        tenants := ARRAY(SELECT t FROM unnest(more_tenants) WITH ORDINALITY AS m (t, n) GROUP BY t ORDER BY min(n));
    END LOOP;
    IF cardinality(expired) > 0 THEN
        INSERT INTO delivery_history (message, attempt, what, reason)
        SELECT id, attempts, 'lease expired', '' FROM delivery_work WHERE id = ANY (expired);
    END IF;
    RETURN QUERY WITH leased AS (
        UPDATE delivery_work SET ready = FALSE, fence = token, attempts = attempts + 1, available_at = moment + lease,
            abandoned = abandoned OR fence <> 0
        WHERE id = ANY (claimed) RETURNING *
    )
    SELECT l.id, l.tenant, m.identity, m.topic, m.data, l.attempts, l.abandoned FROM leased l CROSS JOIN LATERAL (
        SELECT * FROM delivery_messages WHERE queue = of_queue AND id = l.id LIMIT 1
    ) AS m
    ORDER BY row_number() OVER (PARTITION BY l.tenant ORDER BY array_position(claimed, l.id)), l.tenant <= after, l.tenant;
END
$$;
CREATE FUNCTION public.delivery_complete(token bigint, ids bigint[]) RETURNS void
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
BEGIN
    WITH done AS (DELETE FROM delivery_work WHERE id = ANY (ids) AND fence = token RETURNING queue, id)
    INSERT INTO delivery_completions (queue, ids) SELECT queue, array_agg(id ORDER BY id) FROM done GROUP BY queue;
END
$$;
CREATE FUNCTION public.delivery_hold(token bigint, ids bigint[]) RETURNS SETOF bigint
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
BEGIN
    -- All transactions that wait for locks take them in the order of ids, and so cannot deadlock.
    RETURN QUERY SELECT id FROM delivery_work WHERE id = ANY (ids) AND fence = token ORDER BY id FOR UPDATE;
END
$$;
CREATE FUNCTION public.delivery_open(VARIADIC functions regproc[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'public', 'pg_temp'
    AS $$
DECLARE
    f    REGPROC;
    role TEXT;
BEGIN
    FOR f, role IN SELECT new, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::REGROLE::TEXT END
        FROM unnest(functions) AS new, pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = 'delivery_put'::REGPROC
    LOOP
        EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', f::REGPROCEDURE, role);
    END LOOP;
END
$$;
CREATE FUNCTION public.delivery_pin(VARIADIC names text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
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
CREATE FUNCTION public.delivery_purge(of_queue bigint, before timestamp with time zone, most integer) RETURNS integer
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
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
CREATE FUNCTION public.delivery_put(of_queue bigint, identities bytea[], tenants bytea[], fingerprints bytea[], topics bytea[], datas bytea[]) RETURNS TABLE(id bigint, at timestamp with time zone, fingerprint bytea, dead boolean)
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
#variable_conflict use_column
DECLARE
    moment   TIMESTAMPTZ := clock_timestamp();
    ids      BIGINT[]    := ARRAY(SELECT nextval('delivery_ids') FROM generate_subscripts(identities, 1));
    inserted BIGINT;
    first_ids          BIGINT[] := ids; -- of the receipts that the queue has now
    first_times        TIMESTAMPTZ[];
    first_fingerprints BYTEA[];
BEGIN
    -- All transactions insert receipts in one order, and so cannot deadlock.
    INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at)
    SELECT of_queue, identity, tenant, fingerprint, id, moment
    FROM unnest(identities, tenants, fingerprints, ids) AS e (identity, tenant, fingerprint, id)
    ORDER BY identity, tenant, id ON CONFLICT DO NOTHING;
    -- The others are committed, perhaps since the statement above began: a new one sees them.
    GET DIAGNOSTICS inserted = ROW_COUNT;
    IF inserted < cardinality(ids) THEN
        SELECT array_agg(r.id ORDER BY n), array_agg(r.at ORDER BY n), array_agg(r.fingerprint ORDER BY n)
        INTO first_ids, first_times, first_fingerprints
        FROM unnest(identities, tenants) WITH ORDINALITY AS e (identity, tenant, n) CROSS JOIN LATERAL (
            SELECT * FROM delivery_receipts WHERE queue = of_queue AND identity = e.identity AND tenant = e.tenant LIMIT 1
        ) AS r;
    END IF;
    -- One statement for each table takes less time than one for all.
    INSERT INTO delivery_messages (queue, id, at, identity, topic, data)
    SELECT of_queue, id, moment, identity, topic, coalesce(data, '')
    FROM unnest(ids, first_ids, identities, topics, datas) AS e (id, first_id, identity, topic, data) WHERE id = first_id;
    INSERT INTO delivery_work (id, queue, available_at, tenant)
    SELECT id, of_queue, moment, tenant FROM unnest(ids, first_ids, tenants) AS e (id, first_id, tenant) WHERE id = first_id;
    IF inserted = cardinality(ids) THEN
        RETURN QUERY SELECT id, moment, NULL::BYTEA, FALSE FROM unnest(ids) AS e (id);
    ELSE
        RETURN QUERY SELECT first_id, first_time, CASE WHEN id <> first_id THEN first_fingerprint END,
            (SELECT available_at = 'infinity' FROM delivery_work WHERE id = first_id)
        FROM unnest(ids, first_ids, first_times, first_fingerprints) AS e (id, first_id, first_time, first_fingerprint);
    END IF;
END
$$;
CREATE FUNCTION public.delivery_put_aliased(of_queue bigint, identities bytea[], tenants bytea[], fingerprints bytea[], topics bytea[], datas bytea[], keys bytea[], reserves boolean[], alias_ends bigint[], alias_identities bytea[], alias_tenants bytea[], alias_fingerprints bytea[]) RETURNS TABLE(id bigint, at timestamp with time zone, fingerprint bytea, dead boolean)
    LANGUAGE plpgsql
    SET search_path TO 'public', 'pg_temp'
    AS $$
BEGIN
    RETURN QUERY SELECT * FROM delivery_put_entries(of_queue, identities, tenants, fingerprints, topics, datas,
        keys, reserves, alias_ends, alias_identities, alias_tenants, alias_fingerprints, '{}', '{}', '{}', '{}');
END
$$;
CREATE FUNCTION public.delivery_put_entries(of_queue bigint, identities bytea[], tenants bytea[], fingerprints bytea[], topics bytea[], datas bytea[], keys bytea[], reserves boolean[], alias_ends bigint[], alias_identities bytea[], alias_tenants bytea[], alias_fingerprints bytea[], exact_identities bytea[], exact_tenants bytea[], exact_fingerprints bytea[], chosen_keys bytea[]) RETURNS TABLE(id bigint, at timestamp with time zone, fingerprint bytea, dead boolean)
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
#variable_conflict use_column
DECLARE
    moment TIMESTAMPTZ := clock_timestamp();
    ids    BIGINT[]    := ARRAY(SELECT nextval('delivery_ids') FROM generate_subscripts(identities, 1));
    first_ids          BIGINT[]      := ids; -- of the receipts that the queue has now
    first_times        TIMESTAMPTZ[] := array_fill(moment, ARRAY[cardinality(ids)]);
    first_fingerprints BYTEA[]       := array_fill(NULL::BYTEA, ARRAY[cardinality(ids)]);
    e       RECORD;
    known   delivery_receipts;
    aliased delivery_receipts;
    exact   delivery_receipts;
    keyless delivery_receipts;
    chooses BOOLEAN; -- the message has a chosen key
    reserve BOOLEAN; -- a reserved receipt is yet to be tried
    holds   BOOLEAN; -- it was inserted
BEGIN
    -- Transactions cannot deadlock: each inserts the receipts by hash first, in the order of delivery_put, and then
    -- the others in that order. A plain message has its own receipt as the exact one. Where messages share
    -- one, it goes to the first in the loop below, which corrects it before another looks at it.
    INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at, reserved, chosen)
    SELECT of_queue, exact_identity, exact_tenant, exact_fingerprint, id, moment, (exact_identity, exact_tenant) <> (identity, tenant), chosen_key <> ''
    FROM unnest(exact_identities, exact_tenants, exact_fingerprints, chosen_keys, ids, identities, tenants)
        AS u (exact_identity, exact_tenant, exact_fingerprint, chosen_key, id, identity, tenant)
    WHERE exact_identity <> '' ORDER BY exact_identity, exact_tenant, identity, tenant, id ON CONFLICT DO NOTHING;
    FOR e IN SELECT *, alias_identities[first:last] AS other_identities, alias_tenants[first:last] AS other_tenants,
            alias_fingerprints[first:last] AS other_fingerprints
        FROM (
            SELECT *, coalesce(alias_ends[n - 1], 0) + 1 AS first
            FROM unnest(ids, identities, tenants, fingerprints, keys, reserves, alias_ends, exact_identities, exact_tenants, exact_fingerprints, chosen_keys)
                WITH ORDINALITY AS u (id, identity, tenant, fingerprint, key, reserves, last, exact_identity, exact_tenant, exact_fingerprint, chosen_key, n)
        ) AS u ORDER BY identity, tenant, n
    LOOP
        SELECT * INTO exact FROM delivery_receipts WHERE queue = of_queue AND identity = e.exact_identity AND tenant = e.exact_tenant;
        CONTINUE WHEN exact.id = e.id AND NOT exact.reserved; -- a new plain message
        reserve := e.reserves AND e.tenant <> '';
        holds := FALSE;
        chooses := coalesce(e.chosen_key <> '', FALSE);
        -- An insert that conflicts has waited for the other transaction, whose receipt the next round sees.
        LOOP
            SELECT * INTO known FROM delivery_receipts
            WHERE queue = of_queue AND identity = e.identity AND tenant = e.tenant AND (e.key = '' OR NOT reserved);
            EXIT WHEN known.fingerprint = e.fingerprint;
            SELECT r.* INTO aliased
            FROM unnest(e.other_identities, e.other_tenants, e.other_fingerprints) AS a (identity, tenant, fingerprint) CROSS JOIN LATERAL (
                SELECT * FROM delivery_receipts WHERE queue = of_queue AND identity = a.identity AND tenant = a.tenant LIMIT 1
            ) AS r WHERE a.fingerprint IN ('', r.fingerprint) AND (e.key = '' OR NOT r.reserved) AND NOT r.chosen AND r.id <> e.id
                AND (NOT chooses OR a.identity = e.identity) LIMIT 1;
            IF NOT FOUND AND exact.id <> e.id AND exact.fingerprint = e.exact_fingerprint AND NOT chooses THEN
                aliased := exact;
            END IF;
            IF aliased.id IS NOT NULL THEN
                known := aliased;
                known.fingerprint := e.fingerprint;
            END IF;
            EXIT WHEN known.id IS NOT NULL;
            IF reserve THEN
                reserve := FALSE;
                INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at, reserved)
                VALUES (of_queue, e.identity, '', e.fingerprint, e.id, moment, TRUE) ON CONFLICT DO NOTHING;
                holds := FOUND;
                CONTINUE WHEN NOT holds;
            END IF;
            INSERT INTO delivery_receipts AS r (queue, identity, tenant, fingerprint, id, at)
            VALUES (of_queue, e.identity, e.tenant, e.fingerprint, e.id, moment) ON CONFLICT (queue, identity, tenant)
            DO UPDATE SET fingerprint = e.fingerprint, id = e.id, at = moment, reserved = FALSE WHERE r.reserved AND e.key <> '';
            EXIT WHEN FOUND;
        END LOOP;
        -- The chosen key is new. Of concurrent adopters, the insert lets one win. Two batches that adopt the same messages
        -- in opposite order can deadlock here, and the one that fails is then accepted message by message.
        IF chooses AND known.id IS NULL THEN
            FOR keyless IN
                SELECT r.* FROM unnest(e.other_identities, e.other_tenants, e.other_fingerprints) AS a (identity, tenant, fingerprint) CROSS JOIN LATERAL (
                    SELECT * FROM delivery_receipts WHERE queue = of_queue AND identity = a.identity AND tenant = a.tenant LIMIT 1
                ) AS r WHERE a.identity <> e.identity AND a.fingerprint IN ('', r.fingerprint) AND (e.key = '' OR NOT r.reserved) AND NOT r.chosen
                UNION ALL
                SELECT exact.* WHERE exact.fingerprint = e.exact_fingerprint AND NOT exact.chosen
            LOOP
                INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at, reserved)
                VALUES (of_queue, int8send(keyless.id), '', e.identity, keyless.id, moment, TRUE) ON CONFLICT DO NOTHING;
                CONTINUE WHEN NOT FOUND;
                UPDATE delivery_receipts SET id = keyless.id, at = keyless.at WHERE queue = of_queue AND identity = e.identity AND id = e.id;
                known := keyless;
                known.fingerprint := e.fingerprint;
                holds := FALSE; -- the reserved receipt stays
                EXIT;
            END LOOP;
        END IF;
        -- The exact receipt leads to the message's first copy. A conflict has none.
        IF known.fingerprint <> e.fingerprint THEN
            DELETE FROM delivery_receipts WHERE queue = of_queue AND identity = e.exact_identity AND tenant = e.exact_tenant AND id = e.id;
        ELSIF exact.id = e.id AND known.id IS NOT NULL THEN
            UPDATE delivery_receipts SET id = known.id, at = known.at WHERE queue = of_queue AND identity = e.exact_identity AND tenant = e.exact_tenant;
        ELSIF exact.id IS NULL AND e.exact_identity <> '' THEN -- it went to a conflict
            INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at, reserved, chosen)
            VALUES (of_queue, e.exact_identity, e.exact_tenant, e.exact_fingerprint, coalesce(known.id, e.id), coalesce(known.at, moment), TRUE, e.chosen_key <> '')
            ON CONFLICT DO NOTHING;
        END IF;
        CONTINUE WHEN known.id IS NULL;
        first_ids[e.n] := known.id;
        first_times[e.n] := known.at;
        first_fingerprints[e.n] := known.fingerprint;
        IF holds THEN -- for a message that is not stored after all
            DELETE FROM delivery_receipts WHERE queue = of_queue AND identity = e.identity AND tenant = '';
        END IF;
    END LOOP;
    INSERT INTO delivery_messages (queue, id, at, identity, receipt, topic, data, chosen_key)
    SELECT of_queue, id, moment, coalesce(nullif(key, ''), identity), CASE WHEN key <> '' THEN identity END, topic, coalesce(data, ''), nullif(chosen_key, '')
    FROM unnest(ids, first_ids, identities, keys, topics, datas, chosen_keys) AS u (id, first_id, identity, key, topic, data, chosen_key) WHERE id = first_id;
    INSERT INTO delivery_work (id, queue, available_at, tenant)
    SELECT id, of_queue, moment, tenant FROM unnest(ids, first_ids, tenants) AS u (id, first_id, tenant) WHERE id = first_id;
    RETURN QUERY SELECT first_id, first_time, first_fingerprint, (SELECT available_at = 'infinity' FROM delivery_work WHERE id = first_id)
    FROM unnest(first_ids, first_times, first_fingerprints) AS u (first_id, first_time, first_fingerprint);
END
$$;
CREATE FUNCTION public.delivery_settle(token bigint, ids bigint[], afters interval[], abandoneds boolean[], events text[], reasons text[]) RETURNS void
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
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
CREATE FUNCTION public.delivery_take(token bigint, message bigint, milliseconds integer) RETURNS void
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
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
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.delivery_completions (
    queue bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    ids bigint[] NOT NULL
);
ALTER TABLE ONLY public.delivery_completions REPLICA IDENTITY FULL;
CREATE TABLE public.delivery_history (
    message bigint NOT NULL,
    n bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    attempt integer NOT NULL,
    what text NOT NULL,
    reason text NOT NULL
);
ALTER TABLE public.delivery_history ALTER COLUMN n ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.delivery_history_n_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE SEQUENCE public.delivery_ids
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE public.delivery_messages (
    queue bigint NOT NULL,
    id bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    identity bytea NOT NULL,
    topic bytea NOT NULL,
    data bytea NOT NULL,
    receipt bytea,
    chosen_key bytea
);
ALTER TABLE ONLY public.delivery_messages ALTER COLUMN data SET STORAGE EXTERNAL;
CREATE TABLE public.delivery_queues (
    id bigint NOT NULL,
    consumer text NOT NULL COLLATE pg_catalog."C",
    outgoing boolean NOT NULL,
    since timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    skips_history boolean DEFAULT false NOT NULL,
    lease interval DEFAULT '00:00:00'::interval NOT NULL,
    reported_at timestamp with time zone DEFAULT now() NOT NULL,
    progress_at timestamp with time zone DEFAULT now() NOT NULL,
    trouble_at timestamp with time zone DEFAULT now() NOT NULL,
    cause text DEFAULT ''::text NOT NULL,
    detail text DEFAULT ''::text NOT NULL
);
ALTER TABLE public.delivery_queues ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.delivery_queues_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE public.delivery_receipts (
    queue bigint NOT NULL,
    identity bytea NOT NULL,
    tenant bytea NOT NULL,
    fingerprint bytea NOT NULL,
    id bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    reserved boolean DEFAULT false NOT NULL,
    chosen boolean DEFAULT false NOT NULL
);
CREATE TABLE public.delivery_version (
    id integer NOT NULL,
    version_id bigint NOT NULL,
    is_applied boolean NOT NULL,
    tstamp timestamp without time zone DEFAULT now() NOT NULL
);
ALTER TABLE public.delivery_version ALTER COLUMN id ADD GENERATED BY DEFAULT AS IDENTITY (
    SEQUENCE NAME public.delivery_version_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE public.delivery_work (
    id bigint NOT NULL,
    queue bigint NOT NULL,
    available_at timestamp with time zone NOT NULL,
    fence bigint DEFAULT 0 NOT NULL,
    attempts integer DEFAULT 0 NOT NULL,
    ready boolean DEFAULT true NOT NULL,
    abandoned boolean DEFAULT false NOT NULL,
    tenant bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', autovacuum_vacuum_cost_delay='0');
INSERT INTO public.delivery_completions VALUES (1, '2026-12-28 17:44:39.182065+00', '{1}');
INSERT INTO public.delivery_history OVERRIDING SYSTEM VALUE VALUES (2, 1, '2026-12-28 17:44:39.183754+00', 1, 'dead', 'no such customer');
INSERT INTO public.delivery_history OVERRIDING SYSTEM VALUE VALUES (3, 2, '2026-12-28 17:44:39.184061+00', 1, 'failed', 'timeout');
INSERT INTO public.delivery_messages VALUES (1, 1, '2026-12-28 17:44:39.157515+00', '\x17979cfe362a00006d15ec24975228372c6833405b09b489a42467aa66049c3a', '\x6f7264657273', '\x0a09636f6d706c6574656412122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_messages VALUES (1, 2, '2026-12-28 17:44:39.161615+00', '\x17979cfe362a000003eedc658bad4dbec3388bb7334c79cdfcbdf5c37715a175', '\x6f7264657273', '\x0a046465616412122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_messages VALUES (1, 3, '2026-12-28 17:44:39.163474+00', '\x17979cfe362a0000f6fd22c2e0a76c3fde5d56d312ccf2c75b9e4c493216d026', '\x6f7264657273', '\x0a077265747269656412122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_messages VALUES (1, 4, '2026-12-28 17:44:39.16887+00', '\x17979cfe362a00004d0ff387fcc30aca1b2cc0324fc62258c8d4ed365ed55d99', '\x6f7264657273', '\x0a0770656e64696e6712122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_messages VALUES (2, 5, '2026-12-28 17:44:39.175602+00', '\x17979cfe362a000075e5f44bd834f958652157be6acdb0eaa943eecf047a79df', '\x6f7264657273', '\x0a086f7574676f696e6712122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_messages VALUES (4, 6, '2026-12-28 17:44:44.131401+00', '\xd8289d9bc34a30a1833a32a31d5dedced61a57d5c7731ae4b2a0e24fa0783d72', '\x6f7264657273', '\x0a06616e6e61203112122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_messages VALUES (4, 7, '2026-12-28 17:44:44.138567+00', '\x34e2339d0b9ec3dfe796501018c33235d2caa94d3186b49c30ede996ae93ab8d', '\x6f7264657273', '\x0a06616e6e61203212122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', '\x9e50f94c287e0c52d5b8a33912d6d2547c6860170aae7c0f23e425731bc16c0a', NULL);
INSERT INTO public.delivery_messages VALUES (4, 8, '2026-12-28 17:44:44.142977+00', '\x5d6ba58e5c0319cfb255058e3a5ad6cebd71f5456e34badd7e5a3d51cc9327d5', '\x6f7264657273', '\x0a0662657274203212122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', '\x9e50f94c287e0c52d5b8a33912d6d2547c6860170aae7c0f23e425731bc16c0a', NULL);
INSERT INTO public.delivery_messages VALUES (4, 9, '2026-12-28 17:44:44.147132+00', '\x17979cfe362a00003a4a8baaf9e3cb86e532ae4ad41fb7e38fc2c2ee00d05e48', '\x6f7264657273', '\x0a06616e6e61203312122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_messages VALUES (4, 10, '2026-12-28 17:44:44.150746+00', '\x6f9550560148299fa9ac720ffa1e60b68b0d06517850956fb4b4167b06db718c', '\x6f7264657273', '\x0a06616e6e61203412122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, '\x6576656e742d34');
INSERT INTO public.delivery_messages VALUES (5, 11, '2026-12-28 17:44:44.152269+00', '\x07800fee98402ae578e0398e7cebe4b66c8b3f82067dab5bcc79787c802b6b19', '\x6f7264657273', '\x0a06616e6e61203512122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, '\x726571756573742d35');
INSERT INTO public.delivery_messages VALUES (14, 12, '2026-12-28 17:44:48.661537+00', '\x17979cfe362a00001577a819f18998fd7a91cdf4dab895ec116f8e25a5be7f9c', '\x6f7264657273', '\x0a0374656112122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f', NULL, NULL);
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (1, 'billing', false, '2026-12-28 17:44:39.149827+00', false, '00:00:00', '2026-12-28 17:44:39.149623+00', '2026-12-28 17:44:39.149623+00', '2026-12-28 17:44:39.149623+00', '', '');
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (2, 'billing', true, '2026-12-28 17:44:39.151815+00', false, '00:00:00', '2026-12-28 17:44:39.151717+00', '2026-12-28 17:44:39.151717+00', '2026-12-28 17:44:39.151717+00', '', '');
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (4, 'keys', false, '2026-12-28 17:44:44.127373+00', false, '00:00:00', '2026-12-28 17:44:44.127211+00', '2026-12-28 17:44:44.127211+00', '2026-12-28 17:44:44.127211+00', '', '');
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (5, 'keys', true, '2026-12-28 17:44:44.128726+00', false, '00:00:00', '2026-12-28 17:44:44.12867+00', '2026-12-28 17:44:44.12867+00', '2026-12-28 17:44:44.12867+00', '', '');
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (14, 'adopted', false, '2026-12-28 17:44:48.656269+00', false, '00:00:00', '2026-12-28 17:44:48.656111+00', '2026-12-28 17:44:48.656111+00', '2026-12-28 17:44:48.656111+00', '', '');
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (15, 'adopted', true, '2026-12-28 17:44:48.658714+00', false, '00:00:00', '2026-12-28 17:44:48.658627+00', '2026-12-28 17:44:48.658627+00', '2026-12-28 17:44:48.658627+00', '', '');
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a00006d15ec24975228372c6833405b09b489a42467aa66049c3a', '\x', '\x49d1326bb2d7550a6d15ec24975228372c6833405b09b489a42467aa66049c3a', 1, '2026-12-28 17:44:39.157515+00', false, false);
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a000003eedc658bad4dbec3388bb7334c79cdfcbdf5c37715a175', '\x', '\x5bb7b8f54dcb323c03eedc658bad4dbec3388bb7334c79cdfcbdf5c37715a175', 2, '2026-12-28 17:44:39.161615+00', false, false);
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a0000f6fd22c2e0a76c3fde5d56d312ccf2c75b9e4c493216d026', '\x', '\x6fbdf8640ef44555f6fd22c2e0a76c3fde5d56d312ccf2c75b9e4c493216d026', 3, '2026-12-28 17:44:39.163474+00', false, false);
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a00004d0ff387fcc30aca1b2cc0324fc62258c8d4ed365ed55d99', '\x', '\x9580cf36e37aab894d0ff387fcc30aca1b2cc0324fc62258c8d4ed365ed55d99', 4, '2026-12-28 17:44:39.16887+00', false, false);
INSERT INTO public.delivery_receipts VALUES (2, '\x17979cfe362a000075e5f44bd834f958652157be6acdb0eaa943eecf047a79df', '\x6f7264657273', '\x67b392edac75993475e5f44bd834f958652157be6acdb0eaa943eecf047a79df', 5, '2026-12-28 17:44:39.175602+00', false, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x17979cfe362a000051af0f18ffa1237d301df937ddd1b885ff7aa25901014069', '\x', '\x20bb8481d35979e251af0f18ffa1237d301df937ddd1b885ff7aa25901014069', 6, '2026-12-28 17:44:44.131401+00', true, false);
INSERT INTO public.delivery_receipts VALUES (4, '\xd8289d9bc34a30a1833a32a31d5dedced61a57d5c7731ae4b2a0e24fa0783d72', '\x', '\xce6186aaab933306b41c238ca151988f32affc1826ff0f05dfc5abde63f9c93a', 6, '2026-12-28 17:44:44.131401+00', false, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x17979cfe362a000035872f22f50eb849f39a133e37cc43383207c44e70ce552a', '\x', '\xb0875c4cd54acad035872f22f50eb849f39a133e37cc43383207c44e70ce552a', 7, '2026-12-28 17:44:44.138567+00', true, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x9e50f94c287e0c52d5b8a33912d6d2547c6860170aae7c0f23e425731bc16c0a', '\x', '\xb816f9e6a1749df141fbaf294f2e63f35160430ae447d230d93c97257fe7f65e', 7, '2026-12-28 17:44:44.138567+00', true, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x9e50f94c287e0c52d5b8a33912d6d2547c6860170aae7c0f23e425731bc16c0a', '\x616e6e61', '\xb816f9e6a1749df141fbaf294f2e63f35160430ae447d230d93c97257fe7f65e', 7, '2026-12-28 17:44:44.138567+00', false, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x17979cfe362a00004a34ed8acb2eca8b823b6ac16afd56b12cc0486510c183ce', '\x', '\x0bfdb5dc28776dc34a34ed8acb2eca8b823b6ac16afd56b12cc0486510c183ce', 8, '2026-12-28 17:44:44.142977+00', true, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x9e50f94c287e0c52d5b8a33912d6d2547c6860170aae7c0f23e425731bc16c0a', '\x62657274', '\x3cb24e535ab8434ef708285aa1317aa9d0d87569e6df943f2763ed46718b0faa', 8, '2026-12-28 17:44:44.142977+00', false, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x17979cfe362a00003a4a8baaf9e3cb86e532ae4ad41fb7e38fc2c2ee00d05e48', '\x', '\x33a2efff041eb0ee3a4a8baaf9e3cb86e532ae4ad41fb7e38fc2c2ee00d05e48', 9, '2026-12-28 17:44:44.147132+00', true, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x17979cfe362a00003a4a8baaf9e3cb86e532ae4ad41fb7e38fc2c2ee00d05e48', '\x616e6e61', '\x33a2efff041eb0ee3a4a8baaf9e3cb86e532ae4ad41fb7e38fc2c2ee00d05e48', 9, '2026-12-28 17:44:44.147132+00', false, false);
INSERT INTO public.delivery_receipts VALUES (4, '\x17979cfe362a00003014cb2fbbd6b0040d0ed0859986421c9fed10b51bbe02d8', '\x', '\x7c7f2591cb1ef5f23014cb2fbbd6b0040d0ed0859986421c9fed10b51bbe02d8', 10, '2026-12-28 17:44:44.150746+00', true, true);
INSERT INTO public.delivery_receipts VALUES (4, '\x6f9550560148299fa9ac720ffa1e60b68b0d06517850956fb4b4167b06db718c', '\x', '\x525f0ea6e5000abe9d39cd122374b5bac605d3efbca1eb6f8a602cca937048f7', 10, '2026-12-28 17:44:44.150746+00', false, false);
INSERT INTO public.delivery_receipts VALUES (5, '\x17979cfe362a000003966c977bba628fe08122d5b5cc871775d9a5453e9cec0e', '\x6f7264657273', '\x78cd542a780c670603966c977bba628fe08122d5b5cc871775d9a5453e9cec0e', 11, '2026-12-28 17:44:44.152269+00', true, true);
INSERT INTO public.delivery_receipts VALUES (5, '\x07800fee98402ae578e0398e7cebe4b66c8b3f82067dab5bcc79787c802b6b19', '\x6f7264657273', '\x4601b7eeec2f70e851a0a78eec0dba964b3b4f7ed6dae689df9b4615133411d6', 11, '2026-12-28 17:44:44.152269+00', false, false);
INSERT INTO public.delivery_receipts VALUES (14, '\x17979cfe362a00001577a819f18998fd7a91cdf4dab895ec116f8e25a5be7f9c', '\x', '\x23ab7149098ac8491577a819f18998fd7a91cdf4dab895ec116f8e25a5be7f9c', 12, '2026-12-28 17:44:48.661537+00', false, false);
INSERT INTO public.delivery_receipts VALUES (14, '\x000000000000000c', '\x', '\xb74c339e28b1ee2494ac852268dd7638b2be11f86507157f0ee558489b2f17d0', 12, '2026-12-28 17:44:48.679072+00', true, false);
INSERT INTO public.delivery_receipts VALUES (14, '\xb74c339e28b1ee2494ac852268dd7638b2be11f86507157f0ee558489b2f17d0', '\x', '\xf7ca75879336d80b3fe0bc0d1db6b3d5c14e2fee3e2539262e9b98eb3abc5094', 12, '2026-12-28 17:44:48.661537+00', false, false);
INSERT INTO public.delivery_version VALUES (1, 0, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (2, 1, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (3, 2, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (4, 3, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (5, 4, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (6, 5, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (7, 6, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (8, 7, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_version VALUES (9, 8, true, '2026-12-28 17:44:39.008709');
INSERT INTO public.delivery_work VALUES (4, 1, '2026-12-28 17:44:39.16887+00', 0, 0, true, false, '\x');
INSERT INTO public.delivery_work VALUES (5, 2, '2026-12-28 17:44:39.175602+00', 0, 0, true, false, '\x6f7264657273');
INSERT INTO public.delivery_work VALUES (2, 1, 'infinity', 0, 1, false, false, '\x');
INSERT INTO public.delivery_work VALUES (3, 1, '2026-12-28 17:44:39.18402+00', 0, 1, true, false, '\x');
INSERT INTO public.delivery_work VALUES (6, 4, '2026-12-28 17:44:44.131401+00', 0, 0, true, false, '\x');
INSERT INTO public.delivery_work VALUES (7, 4, '2026-12-28 17:44:44.138567+00', 0, 0, true, false, '\x616e6e61');
INSERT INTO public.delivery_work VALUES (8, 4, '2026-12-28 17:44:44.142977+00', 0, 0, true, false, '\x62657274');
INSERT INTO public.delivery_work VALUES (9, 4, '2026-12-28 17:44:44.147132+00', 0, 0, true, false, '\x616e6e61');
INSERT INTO public.delivery_work VALUES (10, 4, '2026-12-28 17:44:44.150746+00', 0, 0, true, false, '\x');
INSERT INTO public.delivery_work VALUES (11, 5, '2026-12-28 17:44:44.152269+00', 0, 0, true, false, '\x6f7264657273');
INSERT INTO public.delivery_work VALUES (12, 14, '2026-12-28 17:44:48.661537+00', 0, 0, true, false, '\x');
SELECT pg_catalog.setval('public.delivery_history_n_seq', 2, true);
SELECT pg_catalog.setval('public.delivery_ids', 13, true);
SELECT pg_catalog.setval('public.delivery_queues_id_seq', 15, true);
SELECT pg_catalog.setval('public.delivery_version_id_seq', 9, true);
ALTER TABLE ONLY public.delivery_history
    ADD CONSTRAINT delivery_history_pkey PRIMARY KEY (message, n);
ALTER TABLE ONLY public.delivery_messages
    ADD CONSTRAINT delivery_messages_pkey PRIMARY KEY (queue, id);
ALTER TABLE ONLY public.delivery_queues
    ADD CONSTRAINT delivery_queues_consumer_outgoing_key UNIQUE (consumer, outgoing);
ALTER TABLE ONLY public.delivery_queues
    ADD CONSTRAINT delivery_queues_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.delivery_receipts
    ADD CONSTRAINT delivery_receipts_pkey PRIMARY KEY (queue, identity, tenant);
ALTER TABLE ONLY public.delivery_version
    ADD CONSTRAINT delivery_version_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.delivery_work
    ADD CONSTRAINT delivery_work_pkey PRIMARY KEY (id);
CREATE INDEX delivery_completions_at ON public.delivery_completions USING btree (queue, at);
CREATE INDEX delivery_completions_first ON public.delivery_completions USING btree (queue, (ids[1]));
CREATE INDEX delivery_work_ready ON public.delivery_work USING btree (queue, tenant, available_at, id) WHERE ready;
CREATE INDEX delivery_work_waiting ON public.delivery_work USING btree (queue, available_at) WHERE (NOT ready);

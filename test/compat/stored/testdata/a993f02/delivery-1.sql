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
CREATE FUNCTION public.delivery_claim(of_queue bigint, token bigint, most integer, after bytea, lease interval) RETURNS TABLE(id bigint, tenant bytea, identity bytea, topic bytea, data bytea, attempt integer, abandoned boolean)
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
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
    AS $$
BEGIN
    DELETE FROM delivery_work WHERE id = ANY (ids) AND fence = token;
END
$$;
CREATE FUNCTION public.delivery_hold(token bigint, ids bigint[]) RETURNS SETOF bigint
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    AS $$
BEGIN
    -- All transactions that wait for locks take them in the order of ids, and so cannot deadlock.
    RETURN QUERY SELECT id FROM delivery_work WHERE id = ANY (ids) AND fence = token ORDER BY id FOR UPDATE;
END
$$;
CREATE FUNCTION public.delivery_put(of_queue bigint, identities bytea[], tenants bytea[], fingerprints bytea[], topics bytea[], datas bytea[]) RETURNS TABLE(id bigint, at timestamp with time zone, fingerprint bytea, dead boolean)
    LANGUAGE plpgsql
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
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
SET default_tablespace = '';
SET default_table_access_method = heap;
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
    data bytea NOT NULL
);
ALTER TABLE ONLY public.delivery_messages ALTER COLUMN data SET STORAGE EXTERNAL;
CREATE TABLE public.delivery_queues (
    id bigint NOT NULL,
    consumer text NOT NULL COLLATE pg_catalog."C",
    outgoing boolean NOT NULL,
    since timestamp with time zone DEFAULT clock_timestamp() NOT NULL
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
    at timestamp with time zone NOT NULL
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
INSERT INTO public.delivery_history OVERRIDING SYSTEM VALUE VALUES (2, 1, '2026-12-25 09:47:12.185959+00', 1, 'dead', 'no such customer');
INSERT INTO public.delivery_history OVERRIDING SYSTEM VALUE VALUES (3, 2, '2026-12-25 09:47:12.186224+00', 1, 'failed', 'timeout');
INSERT INTO public.delivery_messages VALUES (1, 1, '2026-12-25 09:47:12.10707+00', '\x17979cfe362a00006d15ec24975228372c6833405b09b489a42467aa66049c3a', '\x6f7264657273', '\x0a09636f6d706c6574656412122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f');
INSERT INTO public.delivery_messages VALUES (1, 2, '2026-12-25 09:47:12.134068+00', '\x17979cfe362a000003eedc658bad4dbec3388bb7334c79cdfcbdf5c37715a175', '\x6f7264657273', '\x0a046465616412122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f');
INSERT INTO public.delivery_messages VALUES (1, 3, '2026-12-25 09:47:12.140038+00', '\x17979cfe362a0000f6fd22c2e0a76c3fde5d56d312ccf2c75b9e4c493216d026', '\x6f7264657273', '\x0a077265747269656412122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f');
INSERT INTO public.delivery_messages VALUES (1, 4, '2026-12-25 09:47:12.14694+00', '\x17979cfe362a00004d0ff387fcc30aca1b2cc0324fc62258c8d4ed365ed55d99', '\x6f7264657273', '\x0a0770656e64696e6712122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f');
INSERT INTO public.delivery_messages VALUES (2, 5, '2026-12-25 09:47:12.156855+00', '\x17979cfe362a000075e5f44bd834f958652157be6acdb0eaa943eecf047a79df', '\x6f7264657273', '\x0a086f7574676f696e6712122f73686f702f312f6f726465722f6a736f6e508080d0e2c6bfce972f');
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (1, 'billing', false, '2026-12-25 09:47:12.086749+00');
INSERT INTO public.delivery_queues OVERRIDING SYSTEM VALUE VALUES (2, 'billing', true, '2026-12-25 09:47:12.099275+00');
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a00006d15ec24975228372c6833405b09b489a42467aa66049c3a', '\x', '\x49d1326bb2d7550a6d15ec24975228372c6833405b09b489a42467aa66049c3a', 1, '2026-12-25 09:47:12.10707+00');
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a000003eedc658bad4dbec3388bb7334c79cdfcbdf5c37715a175', '\x', '\x5bb7b8f54dcb323c03eedc658bad4dbec3388bb7334c79cdfcbdf5c37715a175', 2, '2026-12-25 09:47:12.134068+00');
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a0000f6fd22c2e0a76c3fde5d56d312ccf2c75b9e4c493216d026', '\x', '\x6fbdf8640ef44555f6fd22c2e0a76c3fde5d56d312ccf2c75b9e4c493216d026', 3, '2026-12-25 09:47:12.140038+00');
INSERT INTO public.delivery_receipts VALUES (1, '\x17979cfe362a00004d0ff387fcc30aca1b2cc0324fc62258c8d4ed365ed55d99', '\x', '\x9580cf36e37aab894d0ff387fcc30aca1b2cc0324fc62258c8d4ed365ed55d99', 4, '2026-12-25 09:47:12.14694+00');
INSERT INTO public.delivery_receipts VALUES (2, '\x17979cfe362a000075e5f44bd834f958652157be6acdb0eaa943eecf047a79df', '\x6f7264657273', '\x67b392edac75993475e5f44bd834f958652157be6acdb0eaa943eecf047a79df', 5, '2026-12-25 09:47:12.156855+00');
INSERT INTO public.delivery_version VALUES (1, 0, true, '2026-12-25 09:47:11.952552');
INSERT INTO public.delivery_version VALUES (2, 1, true, '2026-12-25 09:47:11.973239');
INSERT INTO public.delivery_work VALUES (4, 1, '2026-12-25 09:47:12.14694+00', 0, 0, true, false, '\x');
INSERT INTO public.delivery_work VALUES (5, 2, '2026-12-25 09:47:12.156855+00', 0, 0, true, false, '\x6f7264657273');
INSERT INTO public.delivery_work VALUES (2, 1, 'infinity', 0, 1, false, false, '\x');
INSERT INTO public.delivery_work VALUES (3, 1, '2026-12-25 09:47:12.186203+00', 0, 1, true, false, '\x');
SELECT pg_catalog.setval('public.delivery_history_n_seq', 2, true);
SELECT pg_catalog.setval('public.delivery_ids', 5, true);
SELECT pg_catalog.setval('public.delivery_queues_id_seq', 3, true);
SELECT pg_catalog.setval('public.delivery_version_id_seq', 2, true);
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
CREATE INDEX delivery_work_ready ON public.delivery_work USING btree (queue, tenant, available_at, id) WHERE ready;
CREATE INDEX delivery_work_waiting ON public.delivery_work USING btree (queue, available_at) WHERE (NOT ready);

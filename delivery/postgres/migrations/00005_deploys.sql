-- +goose Up
-- The tables are locked in the order in which a put locks them, so that the two cannot deadlock.

-- Of a reserved receipt: a message with a chosen key has reserved it.
ALTER TABLE delivery_receipts ADD COLUMN chosen BOOLEAN NOT NULL DEFAULT FALSE;

-- The key that the caller of Enqueue or Accept has chosen.
ALTER TABLE delivery_messages ADD COLUMN chosen_key BYTEA;

-- delivery_put_entries is delivery_put for messages with all fields of delivery.Entry. An empty key or exact
-- identity is none, and an alias with an empty fingerprint matches any. The aliases of message n follow those of
-- the one before, and end at alias_ends[n]. A match of another receipt returns the message's own fingerprint.
-- +goose StatementBegin
CREATE FUNCTION delivery_put_entries(of_queue BIGINT, identities BYTEA[], tenants BYTEA[], fingerprints BYTEA[], topics BYTEA[], datas BYTEA[],
    keys BYTEA[], reserves BOOLEAN[], alias_ends BIGINT[], alias_identities BYTEA[], alias_tenants BYTEA[], alias_fingerprints BYTEA[],
    exact_identities BYTEA[], exact_tenants BYTEA[], exact_fingerprints BYTEA[], chosen_keys BYTEA[])
RETURNS TABLE (id BIGINT, at TIMESTAMPTZ, fingerprint BYTEA, dead BOOLEAN)
LANGUAGE plpgsql SET jit = off SET plan_cache_mode = force_generic_plan
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off AS $$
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
        -- An insert that conflicts has waited for the other transaction, whose receipt the next round sees.
        LOOP
            SELECT * INTO known FROM delivery_receipts
            WHERE queue = of_queue AND identity = e.identity AND tenant = e.tenant AND (e.key = '' OR NOT reserved);
            EXIT WHEN known.fingerprint = e.fingerprint;
            SELECT r.* INTO aliased
            FROM unnest(e.other_identities, e.other_tenants, e.other_fingerprints) AS a (identity, tenant, fingerprint) CROSS JOIN LATERAL (
                SELECT * FROM delivery_receipts WHERE queue = of_queue AND identity = a.identity AND tenant = a.tenant LIMIT 1
            ) AS r WHERE a.fingerprint IN ('', r.fingerprint) AND (e.key = '' OR NOT r.reserved) AND NOT r.chosen AND r.id <> e.id LIMIT 1;
            IF NOT FOUND AND exact.id <> e.id AND exact.fingerprint = e.exact_fingerprint AND (e.chosen_key = '' OR NOT exact.chosen) THEN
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
-- +goose StatementEnd

-- Running processes of version 4 call this. As it was, it would take an exact copy with another chosen key for a
-- duplicate, and lose it.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION delivery_put_aliased(of_queue BIGINT, identities BYTEA[], tenants BYTEA[], fingerprints BYTEA[], topics BYTEA[], datas BYTEA[],
    keys BYTEA[], reserves BOOLEAN[], alias_ends BIGINT[], alias_identities BYTEA[], alias_tenants BYTEA[], alias_fingerprints BYTEA[])
RETURNS TABLE (id BIGINT, at TIMESTAMPTZ, fingerprint BYTEA, dead BOOLEAN) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT * FROM delivery_put_entries(of_queue, identities, tenants, fingerprints, topics, datas,
        keys, reserves, alias_ends, alias_identities, alias_tenants, alias_fingerprints, '{}', '{}', '{}', '{}');
END
$$;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE FUNCTION delivery_chosen_key(of_queue BIGINT, message BIGINT) RETURNS BYTEA
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT chosen_key FROM delivery_messages WHERE queue = of_queue AND id = message);
END
$$;
-- +goose StatementEnd

-- delivery_open lets those call new functions who may call delivery_put, so that running processes keep working.
-- +goose StatementBegin
CREATE FUNCTION delivery_open(VARIADIC functions REGPROC[]) RETURNS VOID LANGUAGE plpgsql AS $$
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
-- +goose StatementEnd

SELECT delivery_open('delivery_put_entries', 'delivery_chosen_key');
SELECT delivery_pin('delivery_put_entries', 'delivery_put_aliased', 'delivery_chosen_key', 'delivery_open');

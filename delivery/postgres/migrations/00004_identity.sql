-- +goose Up
-- A reserved receipt has no tenant, and stands for a tenant's message in processes that know no tenants.
ALTER TABLE delivery_receipts ADD COLUMN reserved BOOLEAN NOT NULL DEFAULT FALSE;

-- identity is a message's idempotency key. Where its receipt has another identity, this is it.
ALTER TABLE delivery_messages ADD COLUMN receipt BYTEA;

-- delivery_put_aliased is delivery_put for messages with the Key, Reserve and Aliases of delivery.Entry. An
-- empty key is none, and an alias with an empty fingerprint matches any. The aliases of message n follow
-- those of the one before, and end at alias_ends[n]. A match of an alias returns the message's own fingerprint.
-- +goose StatementBegin
CREATE FUNCTION delivery_put_aliased(of_queue BIGINT, identities BYTEA[], tenants BYTEA[], fingerprints BYTEA[], topics BYTEA[], datas BYTEA[],
    keys BYTEA[], reserves BOOLEAN[], alias_ends BIGINT[], alias_identities BYTEA[], alias_tenants BYTEA[], alias_fingerprints BYTEA[])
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
    reserve BOOLEAN; -- a reserved receipt is yet to be tried
    holds   BOOLEAN; -- it was inserted
BEGIN
    -- Receipts are inserted in the order of delivery_put, so that transactions cannot deadlock.
    FOR e IN SELECT *, alias_identities[first:last] AS other_identities, alias_tenants[first:last] AS other_tenants,
            alias_fingerprints[first:last] AS other_fingerprints
        FROM (
            SELECT *, coalesce(alias_ends[n - 1], 0) + 1 AS first
            FROM unnest(ids, identities, tenants, fingerprints, keys, reserves, alias_ends)
                WITH ORDINALITY AS u (id, identity, tenant, fingerprint, key, reserves, last, n)
        ) AS u ORDER BY identity, tenant, n
    LOOP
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
            ) AS r WHERE a.fingerprint IN ('', r.fingerprint) AND (e.key = '' OR NOT r.reserved) AND r.id <> e.id LIMIT 1;
            IF FOUND THEN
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
        CONTINUE WHEN known.id IS NULL;
        first_ids[e.n] := known.id;
        first_times[e.n] := known.at;
        first_fingerprints[e.n] := known.fingerprint;
        IF holds THEN -- for a message that is not stored after all
            DELETE FROM delivery_receipts WHERE queue = of_queue AND identity = e.identity AND tenant = '';
        END IF;
    END LOOP;

    INSERT INTO delivery_messages (queue, id, at, identity, receipt, topic, data)
    SELECT of_queue, id, moment, coalesce(nullif(key, ''), identity), CASE WHEN key <> '' THEN identity END, topic, coalesce(data, '')
    FROM unnest(ids, first_ids, identities, keys, topics, datas) AS u (id, first_id, identity, key, topic, data) WHERE id = first_id;
    INSERT INTO delivery_work (id, queue, available_at, tenant)
    SELECT id, of_queue, moment, tenant FROM unnest(ids, first_ids, tenants) AS u (id, first_id, tenant) WHERE id = first_id;

    RETURN QUERY SELECT first_id, first_time, first_fingerprint, (SELECT available_at = 'infinity' FROM delivery_work WHERE id = first_id)
    FROM unnest(first_ids, first_times, first_fingerprints) AS u (first_id, first_time, first_fingerprint);
END
$$;
-- +goose StatementEnd

SELECT delivery_pin('delivery_put_aliased');

-- +goose Up
-- A message that was stored without a chosen key is adopted by the first copy that has one. That copy's receipts then
-- lead to the message, and copies with other keys are new messages. The adoption is noted as a reserved receipt whose
-- identity is the message's id. It has 8 bytes, so it is no message's identity.
--
-- The arguments are unchanged, so running processes of versions 5 to 7 follow the same rule.
-- +goose StatementBegin
CREATE OR REPLACE FUNCTION delivery_put_entries(of_queue BIGINT, identities BYTEA[], tenants BYTEA[], fingerprints BYTEA[], topics BYTEA[], datas BYTEA[],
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
-- +goose StatementEnd

SELECT delivery_pin('delivery_put_entries');

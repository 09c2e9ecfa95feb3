-- +goose Up
-- What all nodes of the archive must agree on for good.
CREATE TABLE messages_settings (
    name  TEXT PRIMARY KEY, -- hash: the algorithm of messages.hash
    value TEXT NOT NULL
);

-- The retention of each node that runs, or has ended without saying so.
CREATE TABLE messages_claims (
    id           BIGINT      PRIMARY KEY, -- random; the node holds the advisory lock of this number
    node         TEXT        NOT NULL,    -- process and host
    retain_age   BIGINT      NOT NULL,    -- ns; 0: no bound, so below
    retain_count BIGINT      NOT NULL,
    retain_bytes BIGINT      NOT NULL,
    since        TIMESTAMPTZ NOT NULL,
    renewed      TIMESTAMPTZ NOT NULL,
    lease        INTERVAL    NOT NULL     -- how long a renewal counts
);

-- Nodes may have different roles. Whoever may insert messages may write the new tables, and
-- whoever may read them may read, as pg_dump must.
-- +goose StatementBegin
DO $$
DECLARE
    statement TEXT;
BEGIN
    FOR statement IN
        SELECT format('GRANT %s ON messages_settings, messages_claims TO %s',
            CASE privilege_type WHEN 'INSERT' THEN 'SELECT, INSERT, UPDATE, DELETE' ELSE 'SELECT' END,
            CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
        FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
        WHERE oid = 'messages'::regclass AND privilege_type IN ('INSERT', 'SELECT') AND grantee::regrole::text <> quote_ident(current_user)
    LOOP
        EXECUTE statement;
    END LOOP;
    BEGIN
        EXECUTE (SELECT format('ALTER TABLE messages_settings OWNER TO %1$s; ALTER TABLE messages_claims OWNER TO %1$s', relowner::regrole)
            FROM pg_class WHERE oid = 'messages'::regclass);
    EXCEPTION WHEN insufficient_privilege THEN
        NULL; -- the owner has the grants above
    END;
END
$$;
-- +goose StatementEnd

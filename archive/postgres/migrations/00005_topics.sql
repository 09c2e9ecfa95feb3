-- +goose NO TRANSACTION
-- +goose Up
-- The index is built concurrently, so that running nodes go on storing. An interrupted build leaves
-- an invalid index behind.
-- +goose StatementBegin
DO $$
BEGIN
    IF EXISTS (SELECT FROM pg_index WHERE indrelid = 'messages'::regclass AND indexrelid = to_regclass('messages_by_topics')) THEN
        DROP INDEX messages_by_topics;
    END IF;
END
$$;
-- +goose StatementEnd

-- The rows of each pair of topics, by key. Topics are digested, because an entry has at most 2.7 kB.
-- A query that is ordered by "timestamp + 0" cannot walk the primary key instead, which the planner
-- would choose whenever its statistics take a rare topic for a common one.
CREATE INDEX CONCURRENTLY messages_by_topics ON messages
    (substr(sha256(content_topic), 1, 7), substr(sha256(topic), 1, 7), (timestamp + 0), hash);

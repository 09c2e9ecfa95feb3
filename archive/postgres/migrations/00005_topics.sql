-- +goose NO TRANSACTION
-- +goose Up
-- The index is built concurrently, so that running nodes go on storing. An interrupted build leaves
-- an invalid index behind, which is dropped concurrently too: a plain DROP would wait for a pg_dump,
-- and all nodes behind it. The search path is narrowed meanwhile, since another schema on it may
-- hold another archive's index.
SELECT set_config('msgpath.search_path', current_setting('search_path'), false);
SELECT set_config('search_path', relnamespace::regnamespace::text, false) FROM pg_class WHERE oid = 'messages'::regclass;
DROP INDEX CONCURRENTLY IF EXISTS messages_by_topics;
SELECT set_config('search_path', current_setting('msgpath.search_path'), false);

-- The rows of each pair of topics, by key. Topics are digested, because an entry has at most 2.7 kB.
-- A query that is ordered by "timestamp + 0" cannot walk the primary key instead, which the planner
-- would choose whenever its statistics take a rare topic for a common one.
CREATE INDEX CONCURRENTLY messages_by_topics ON messages
    (substr(sha256(content_topic), 1, 7), substr(sha256(topic), 1, 7), (timestamp + 0), hash);

-- +goose Up
-- The rows of each pair of topics, by time. The hash would make the index half as large again, and
-- is left out: a query sorts the rows that have the same timestamp.
CREATE INDEX messages_by_topics ON messages (content_topic, topic, timestamp);

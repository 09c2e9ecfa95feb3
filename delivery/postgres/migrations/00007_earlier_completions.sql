-- +goose Up
-- Earlier versions noted no time of completion, so it may have been just now. This reads the index of all
-- messages, and takes no lock for which running processes would wait.
INSERT INTO delivery_completions (queue, ids)
SELECT queue, array_agg(id ORDER BY id) FROM delivery_messages m WHERE NOT EXISTS (SELECT FROM delivery_work w WHERE w.id = m.id)
GROUP BY queue, id / 100;

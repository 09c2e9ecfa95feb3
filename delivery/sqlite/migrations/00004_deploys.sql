-- +goose Up
-- A receipt that a message with a chosen key has reserved has the message's id here, and 0 as its id. Running
-- processes of version 3 pass over such an alias. Otherwise they would take an exact copy with another key for
-- a duplicate, and lose it.
ALTER TABLE delivery_receipts ADD COLUMN chosen_by INTEGER NOT NULL DEFAULT 0;

-- The key that the caller of Enqueue or Accept has chosen.
ALTER TABLE delivery_messages ADD COLUMN chosen_key BLOB;

-- When the message was completed. Earlier versions leave 0, which a purge replaces with its own time.
ALTER TABLE delivery_completed ADD COLUMN at INTEGER NOT NULL DEFAULT 0;
CREATE INDEX delivery_completed_at ON delivery_completed (queue, at);

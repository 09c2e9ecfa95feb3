-- +goose Up
-- A reserved receipt has no tenant, and stands for a tenant's message in processes that know no tenants.
ALTER TABLE delivery_receipts ADD COLUMN reserved INTEGER NOT NULL DEFAULT 0;

-- identity is a message's idempotency key. Where its receipt has another identity, this is it.
ALTER TABLE delivery_messages ADD COLUMN receipt BLOB;

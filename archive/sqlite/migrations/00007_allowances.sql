-- +goose Up
-- One row for each migration that made the same messages count as more bytes. The size of the
-- archive leaves the difference out. A migration from version 4 has created the table already.
CREATE TABLE IF NOT EXISTS allowances (
    version      INTEGER PRIMARY KEY, -- that the migration led to
    bytes_before INTEGER NOT NULL,
    bytes_after  INTEGER NOT NULL
);

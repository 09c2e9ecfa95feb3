package sqlitepage

// MemoryBytes is the page size of an in-memory database. Each transaction copies the pages that it changes
// into the rollback journal, which makes larger pages slow. With smaller pages, rows of a few kB waste more space
// or need overflow pages.
const MemoryBytes = 8192

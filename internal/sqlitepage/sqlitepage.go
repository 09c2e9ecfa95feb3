package sqlitepage

// MemoryBytes is the page size of a database in memory. Each transaction copies the pages that it changes
// into the rollback journal, which makes larger pages slow. In smaller ones, rows of a few kB waste more space
// or overflow.
const MemoryBytes = 8192

// Package inbox benchmarks package delivery on SQLite and PostgreSQL. It implements
// bench.BaselineOptions and bench.SustainedOptions, which validate the parameters.
//
// Every scenario gets a new database and removes it. Handlers insert into a table without a
// unique constraint, so verification finds duplicated effects as well as missing ones. Results
// have the format of package verdict/inbox, not verdict.Record.
package inbox

// Package handling tells a Database which of its transactions are those of handlers. The mark is in the
// context, so that it also passes through an application's wrapper of the Database.
package handling

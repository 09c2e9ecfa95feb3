// Package topictest fills an archive with rare and common topics, for the tests and benchmarks of
// queries by topic that the backends share.
package topictest

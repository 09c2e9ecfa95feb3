// Package topictest has the tests and benchmarks of queries by topic that the archive backends share. They fill a
// backend with messages on rare and common topics.
package topictest

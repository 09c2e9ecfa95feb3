// Package p2ptest helps to test what runs on libp2p hosts.
package p2ptest

package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/msgpath/msgpath/corpus"
	"github.com/msgpath/msgpath/node"
)

// The checks in this file come before node.Options.Validate, so that errors name flags.

// checkNetwork reports everything wrong with the flags for addresses, connections and topics.
func (f flags) checkNetwork() error {
	errs := []error{
		notNegative("--peer-rate", f.PeerRate), checkConns("--conns-per-ip", f.ConnsPerIP),
		distinct("--security", f.Security), distinct("--topic", f.Topic),
	}
	if f.MaxConns != 0 {
		errs = append(errs, checkConns("--max-conns", f.MaxConns))
	}
	for _, address := range f.Listen {
		if _, err := multiaddr.NewMultiaddr(address); err != nil {
			errs = append(errs, fmt.Errorf("--listen: %q: want a multiaddr such as /ip4/0.0.0.0/tcp/60000: %w", address, err))
		}
	}
	for _, address := range f.Peer {
		errs = append(errs, wrong("--peer", checkPeer(address)))
	}
	for _, s := range f.Security {
		if s != node.SecurityTLS && s != node.SecurityNoise {
			errs = append(errs, fmt.Errorf("--security: %q: want tls or noise", s))
		}
	}
	for _, topic := range f.Topic {
		if topic == "" || !utf8.ValidString(topic) {
			errs = append(errs, fmt.Errorf("--topic: %q: want a name in UTF-8", topic))
		}
	}
	return errors.Join(errs...)
}

func checkPeer(address string) error {
	p, err := peer.AddrInfoFromString(address)
	if err == nil && len(p.Addrs) == 0 {
		err = errors.New("no address before the peer id")
	}
	if err != nil {
		return fmt.Errorf("%q: want an address that ends in /p2p/ID: %w", address, err)
	}
	return nil
}

func checkConns(flag string, n int) error {
	if n < 1 || n > node.MaxConnLimit {
		return fmt.Errorf("%s: %d: want 1 to %d", flag, n, node.MaxConnLimit)
	}
	return nil
}

// checkArchive reports everything wrong with the flags for the archive and store sync.
func (f flags) checkArchive() error {
	_, err := node.ArchiveFile(f.Archive)
	errs := []error{
		wrong("--archive", err), notNegative("--archive-window", f.Window), notNegative("--fsync-every", f.FsyncEvery),
		notNegative("--retain-age", f.RetainAge), notNegative("--retain-count", f.RetainCount),
		notNegative("--sync-interval", f.SyncEvery), notNegative("--sync-range", f.SyncRange),
	}
	if f.Sync && f.Archive == "" {
		errs = append(errs, errors.New("--sync requires --archive"))
	}
	if !f.Sync && f.SyncEvery != 0 {
		errs = append(errs, errors.New("--sync-interval requires --sync"))
	}
	return errors.Join(errs...)
}

// checkRecording reports everything wrong with the flags for the recording.
func (f flags) checkRecording() error {
	size, err := parseSize(f.RecordSize)
	if err == nil && f.Record != "" && size < corpus.MinMaxBytes {
		err = fmt.Errorf("%q: want at least %d bytes", f.RecordSize, corpus.MinMaxBytes)
	}
	err = wrong("--record-size", err)
	if f.RecordFiles < 1 {
		err = errors.Join(err, fmt.Errorf("--record-files: %d: want at least 1", f.RecordFiles))
	}
	return err
}

func notNegative[T int | int64 | time.Duration](flag string, value T) error {
	if value < 0 {
		return fmt.Errorf("%s: %v: must not be negative", flag, value)
	}
	return nil
}

func distinct(flag string, values []string) error {
	var errs []error
	for i, v := range values {
		if slices.Contains(values[:i], v) {
			errs = append(errs, fmt.Errorf("%s: %q is given twice", flag, v))
		}
	}
	return errors.Join(errs...)
}

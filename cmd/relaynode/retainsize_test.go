package main

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/node"
)

// stopWhenReady collects a node's log, and stops the node once it logs that it is ready.
type stopWhenReady struct {
	stop context.CancelFunc
	mu   sync.Mutex
	text strings.Builder
}

func (s *stopWhenReady) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.Contains(string(line), "node is ready") {
		s.stop()
	}
	return s.text.Write(line)
}

func TestRetainSizeWithoutUnit(t *testing.T) {
	for name, c := range map[string]struct {
		size         string
		stored, code int
		advised      bool
	}{
		"forgotten":                  {"10", 50, exitUsage, true},
		"new archive":                {"10", 0, exitOK, true},
		"last batch of the last run": {"10", archive.DefaultBatch, exitOK, true},
		"most would stay":            {"400000", 1000, exitOK, true},
		"most would go":              {"200000", 1000, exitUsage, true},
		"bytes are meant":            {"10B", 50, exitOK, false},
		"large number":               {"1048576", 50, exitOK, false},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "a.db")
			db, err := sqlite.Open(t.Context(), file)
			if err != nil {
				t.Fatal(err)
			}
			rows := make([]archive.Row, c.stored)
			for i := range rows {
				rows[i] = archivetest.Numbered(uint64(i), int64(i+1), 300)
			}
			_, err = db.Insert(t.Context(), rows)
			if err := errors.Join(err, db.Close()); err != nil {
				t.Fatal(err)
			}

			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			log := &stopWhenReady{stop: stop}
			args := []string{"--listen=/ip4/127.0.0.1/tcp/0", "--archive=sqlite:" + file, "--retain-size=" + c.size}
			code := run(ctx, args, nil, io.Discard, log)
			if text := log.text.String(); code != c.code || strings.Contains(text, "add a unit") != c.advised {
				t.Errorf("exit code %d, want %d with advice: %v\n%s", code, c.code, c.advised, text)
			}
			if code != exitUsage {
				return
			}
			if found, err := node.VerifyArchive(t.Context(), "sqlite:"+file, nil); err != nil || found.Messages != int64(c.stored) {
				t.Errorf("%d of %d messages are left: %v", found.Messages, c.stored, err)
			}
		})
	}
}

package archive_test

import (
	"context"
	"testing"

	"github.com/msgpath/msgpath/archive"
)

// A gate is a Memory whose Insert blocks until the test sends to release. A non-nil error makes that Insert fail.
type gate struct {
	*archive.Memory
	started chan []archive.Row // receives the rows when an Insert begins
	release chan error
}

func newGate() *gate {
	return &gate{Memory: archive.NewMemory(), started: make(chan []archive.Row), release: make(chan error)}
}

func (g *gate) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	g.started <- rows
	if err := <-g.release; err != nil {
		return nil, err
	}
	return g.Memory.Insert(ctx, rows)
}

// An insertStub is a Memory whose Insert the test replaces.
type insertStub struct {
	*archive.Memory
	insert func(ctx context.Context, rows []archive.Row) ([]bool, error)
}

func (s insertStub) Insert(ctx context.Context, rows []archive.Row) ([]bool, error) {
	return s.insert(ctx, rows)
}

// running is an archive whose Run has been started.
type running struct {
	*archive.Archive
	cancel context.CancelFunc
	runErr chan error
}

func start(t *testing.T, b archive.Backend, o archive.Options) *running {
	t.Helper()
	a := newArchive(t, b, o)
	ctx, cancel := context.WithCancel(t.Context())
	r := &running{Archive: a, cancel: cancel, runErr: make(chan error, 1)}
	go func() { r.runErr <- a.Run(ctx) }()
	t.Cleanup(func() { cancel(); closeArchive(t, a) })
	return r
}

func newArchive(t *testing.T, b archive.Backend, o archive.Options) *archive.Archive {
	t.Helper()
	a, err := archive.New(b, o)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func closeArchive(t *testing.T, a *archive.Archive) {
	t.Helper()
	if err := a.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
}

//go:build unix

package main

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const anyAttemptFailedSQL = "SELECT count(*) > 0 FROM delivery_history WHERE what = 'failed'"

func (s *system) requireAnnounced(want ...string) {
	s.Helper()
	if got := s.announced(); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		s.Errorf("the stream has %q, want %q", got, want)
	}
}

// The program starts, bills and stops without its broker. It announces the invoices when the broker is back.
func TestBrokerIsDown(t *testing.T) {
	s := newSystem(t)
	s.stopProgram()
	check(t, s.broker.Process.Kill())
	_ = s.broker.Wait()

	s.startProgram()
	s.postOrder(1)
	s.await(anyAttemptFailedSQL)
	s.stopProgram()
	s.startProgram()
	s.postOrder(2)
	s.await("SELECT count(*) = 2 FROM invoices")

	s.startBroker()
	s.requireAnnounced(`{"order": 1}`, `{"order": 2}`)
}

// A broker that stays connected but does not answer blocks neither a worker nor the program's shutdown.
func TestBrokerHangs(t *testing.T) {
	s := newSystem(t)
	s.postOrder(1)
	s.requireAnnounced(`{"order": 1}`)
	check(t, s.broker.Process.Signal(syscall.SIGSTOP))
	s.postOrder(2)
	s.await("SELECT count(*) > 0 FROM delivery_work WHERE attempts > 0 AND queue IN (SELECT id FROM delivery_queues WHERE outgoing)")
	s.stopProgram()

	s.startProgram()
	check(t, s.broker.Process.Signal(syscall.SIGCONT))
	s.requireAnnounced(`{"order": 1}`, `{"order": 2}`)
}

// The program keeps an operator's changes to the stream, and creates the stream again if it is gone.
func TestStreamConfigIsKept(t *testing.T) {
	s := newSystem(t)
	s.stopProgram()
	js, err := jetstream.New(s.conn)
	check(t, err)
	want := jetstream.StreamConfig{Name: "INVOICES", Subjects: []string{"invoices", "refunds"}, MaxAge: 90 * 24 * time.Hour, MaxBytes: 1 << 20}
	stream, err := js.CreateStream(t.Context(), want)
	check(t, err)

	s.startProgram()
	s.postOrder(1)
	s.requireAnnounced(`{"order": 1}`)
	info, err := stream.Info(t.Context())
	check(t, err)
	if got := info.Config; !slices.Equal(got.Subjects, want.Subjects) || got.MaxAge != want.MaxAge || got.MaxBytes != want.MaxBytes {
		t.Errorf("the stream's configuration is %+v, want %+v", got, want)
	}

	check(t, js.DeleteStream(t.Context(), want.Name))
	s.postOrder(2)
	s.requireAnnounced(`{"order": 2}`)
}

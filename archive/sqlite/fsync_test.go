package sqlite

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func TestFsyncClearsPendingBytes(t *testing.T) {
	d, err := Options{Interval: time.Hour}.Open(t.Context(), filepath.Join(t.TempDir(), "archive.db"))
	if err != nil {
		t.Fatal(err)
	}
	m := &pb.WakuMessage{ContentTopic: "/a/1/b/c", Payload: make([]byte, InlineBytes)}
	if _, err := d.Insert(t.Context(), []archive.Row{{Key: message.Key{Hash: message.Blake3.Sum("t", m)}, Topic: "t", Message: m}}); err != nil {
		t.Error(err)
	}
	before := d.flusher.pendingBytes[syncAll]
	if err := d.Fsync(t.Context()); err != nil || before == 0 || d.flusher.pendingBytes[syncAll] != 0 {
		t.Errorf("%d bytes were due, and %d still are (%v)", before, d.flusher.pendingBytes[syncAll], err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if d.Fsync(t.Context()) == nil {
		t.Error("Fsync succeeds after Close")
	}
}

package archivetest

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/internal/testutil/fieldtest"
	"github.com/msgpath/msgpath/message"
)

// exerciseEveryField checks that b stores each field of a message and counts it in its size. It finds the fields by
// reflection, so that it also covers a field that is added to the schema later.
func exerciseEveryField(t *testing.T, b archive.Backend) {
	for _, f := range fieldtest.All(t) {
		row := NewRow(Topic, f.Message(t))
		mustInsert(t, b, row)
		rows, err := b.Select(t.Context(), archive.Selection{Data: true, Sizes: true, Limit: 2})
		if err != nil || len(rows) != 1 {
			t.Fatalf("select: %d rows, %v, want 1", len(rows), err)
		}
		if !proto.Equal(rows[0].Message, row.Message) {
			t.Fatalf("got %v, want %v: add the field %s to the backend's table, insert and select", rows[0].Message, row.Message, f.Name())
		}
		if want := archive.SizeOf(Topic, row.Message); rows[0].Size != want {
			t.Fatalf("got the size %d, want %d: count the field %s in the backend's size of a row", rows[0].Size, want, f.Name())
		}
		if err := b.Delete(t.Context(), []message.Key{row.Key}); err != nil {
			t.Fatalf("delete: %v", err)
		}
		if size, err := b.Size(t.Context()); err != nil || size != (archive.Size{}) {
			t.Fatalf("%+v is left, %v: count the field %s in the backend's size of a deleted row", size, err, f.Name())
		}
	}
}

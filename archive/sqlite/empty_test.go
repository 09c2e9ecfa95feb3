package sqlite

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
)

// Empty meta is encoded and absent meta is not, so the two must stay apart. An empty payload is nil, as after decoding.
func TestEmptyBytesAreReadAsStored(t *testing.T) {
	d := openFile(t, Options{}, newName(t))
	rows := tinyRows(2)
	rows[0].Message.Payload = nil
	rows[0].Message.Meta = nil
	rows[0].Message.RateLimitProof = []byte{}
	rows[1].Message.Meta = []byte{}
	rows[1].Message.RateLimitProof = nil
	mustInsert(t, d, rows)
	fields := func(r archive.Row) [][]byte {
		return [][]byte{r.Message.GetPayload(), r.Message.GetMeta(), r.Message.GetRateLimitProof()}
	}
	for i, want := range rows {
		got, err := d.Select(t.Context(), archive.Selection{Hashes: []message.Hash{want.Key.Hash}, Data: true, Limit: 1})
		if err != nil || len(got) != 1 || got[0].Damaged {
			t.Fatalf("row %d: got %v, error %v", i, got, err)
		}
		if diff := cmp.Diff(fields(want), fields(got[0])); diff != "" {
			t.Errorf("row %d: payload, meta and proof (-want +got):\n%s", i, diff)
		}
	}
}

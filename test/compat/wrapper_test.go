package compat

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// signedTopicWrapper is a user's Backend that calls inspect for each selected row of the topic "signed". It was written
// for releases without Selection.WithTopic, in which a row with a topic has a message. Do not adapt it to later ones.
type signedTopicWrapper struct {
	archive.Backend
	inspect func(*archive.Row)
}

func (w signedTopicWrapper) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	rows, err := w.Backend.Select(ctx, s)
	for i := range rows {
		if rows[i].Topic == "signed" {
			w.inspect(&rows[i])
		}
	}
	return rows, err
}

// A node with store sync calls TopicsOf as it starts, and does not sync a message whose topic is not found.
func TestWrapperMayExpectMessageWithTopic(t *testing.T) {
	signature := []byte("sig:")
	for name, inspect := range map[string]func(*archive.Row){
		"marks a row without a message as damaged": func(r *archive.Row) {
			r.Damaged = !bytes.HasPrefix(r.Message.GetPayload(), signature)
		},
		"panics on a row without a message": func(r *archive.Row) {
			r.Damaged = !bytes.HasPrefix(r.Message.Payload, signature)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := signedTopicWrapper{archive.NewMemory(), inspect}
			topics := []string{"plain", "signed"}
			var keys []message.Key
			for i, topic := range topics {
				m := &pb.WakuMessage{Payload: signature, ContentTopic: "c", Timestamp: new(int64(i))}
				row := archivetest.NewRow(topic, m)
				if _, err := b.Insert(t.Context(), []archive.Row{row}); err != nil {
					t.Fatal(err)
				}
				keys = append(keys, row.Key)
			}
			a, err := archive.New(b, archive.Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer a.Close()
			if got, err := a.TopicsOf(t.Context(), keys, topics); err != nil || !slices.Equal(got, topics) {
				t.Errorf("got the topics %q, %v, want %q", got, err, topics)
			}
		})
	}
}

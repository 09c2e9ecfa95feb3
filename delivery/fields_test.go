package delivery

import (
	"bytes"
	"context"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/fieldtest"
	"github.com/msgpath/msgpath/message/pb"
)

// carriedFields returns the fields of WakuMessage, except those that the package comment names under Limits.
func carriedFields(t *testing.T) []fieldtest.Field {
	return fieldtest.All(t, "version", "rate_limit_proof", "ephemeral")
}

func TestMessageCarriesEveryField(t *testing.T) {
	for _, f := range carriedFields(t) {
		want := f.Message(t)
		env, err := new(Delivery[struct{}]).seal(newMessage("topic", want), counters.Site{})
		if err != nil {
			t.Fatal(err)
		}
		if got := env.Decoded(); !proto.Equal(got, want) {
			t.Errorf("got %v: add the field %s to Message, newMessage and seal, or omit it in carriedFields", got, f.Name())
		}
	}
}

func TestOutgoingCarriesEveryField(t *testing.T) {
	for _, f := range carriedFields(t) {
		if reflect.DeepEqual(outgoingOf(t, f.Message(t)), outgoingOf(t, fieldtest.Base())) {
			t.Errorf("add the field %s to Outgoing and withOutgoing, or omit it in carriedFields", f.Name())
		}
	}
}

// A wrapper of the Publisher that PublishWith returns may still need the encoded message.
func TestOutgoingPayloadMayBeChanged(t *testing.T) {
	data, err := proto.Marshal(&pb.WakuMessage{Payload: []byte("tea"), ContentTopic: "order"})
	if err != nil {
		t.Fatal(err)
	}
	clear(decodeOutgoing(t, data).Payload)
	if !bytes.Contains(data, []byte("tea")) {
		t.Errorf("the encoded message has changed to %q", data)
	}
}

// outgoingOf returns the Outgoing that PublishWith passes to the application for m, with its ID cleared.
func outgoingOf(t *testing.T, m *pb.WakuMessage) Outgoing {
	t.Helper()
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return decodeOutgoing(t, data)
}

// decodeOutgoing is like outgoingOf, but takes an encoded message.
func decodeOutgoing(t *testing.T, data []byte) (got Outgoing) {
	t.Helper()
	publish := PublishWith(func(_ context.Context, o Outgoing) error {
		got = o
		return nil
	})
	b := &outbox[struct{}]{Delivery: new(Delivery[struct{}])}
	ctx := b.withOutgoing(t.Context(), Claimed{Entry: Entry{Topic: "topic", Data: data}})
	if err := publish(ctx, "topic", data); err != nil {
		t.Fatal(err)
	}
	got.ID = ""
	return got
}

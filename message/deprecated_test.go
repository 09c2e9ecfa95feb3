package message_test

import (
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

func TestDeprecatedAdopt(t *testing.T) {
	other := fullMessage()
	other.Payload = []byte("another")
	e := message.Wrap(counters.Set{}, message.Format{}, topic, marshal(t, fullMessage()))
	e.Adopt(message.DigestPayload(other.Payload), siteID)
	got, err := e.Hash(siteFirst)
	if want := message.Blake3.Sum(topic, other); got != want || err != nil {
		t.Errorf("hash %v, %v; want that of the adopted digest, %v", got, err, want)
	}
}

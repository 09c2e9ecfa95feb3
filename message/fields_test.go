package message_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/fieldtest"
	"github.com/msgpath/msgpath/message"
)

func TestSealKeepsEveryField(t *testing.T) {
	for _, f := range fieldtest.All(t) {
		m := f.Message(t)
		env, err := message.Seal(counters.Set{}, message.Format{}, topic, m, counters.Site{})
		if err != nil {
			t.Fatal(err)
		}
		if value, isBytes := m.ProtoReflect().Get(f.FieldDescriptor).Interface().([]byte); isBytes {
			clear(value) // the caller may reuse its bytes
		}
		if got, want := env.Decoded(), f.Message(t); !proto.Equal(got, want) {
			t.Errorf("Seal gives %v, want %v: copy the field %s in mirror of message/seal.go", got, want, f.Name())
		}
	}
}

// Messages that differ only in an unhashed field count as duplicates, and an archive keeps only the first.
func TestHashCoversEveryField(t *testing.T) {
	for _, f := range fieldtest.All(t, "version", "rate_limit_proof", "ephemeral") {
		for _, hash := range []message.Algorithm{message.Blake3, message.WakuSHA256} {
			if hash.Sum(topic, f.Message(t)) == hash.Sum(topic, fieldtest.Base()) {
				t.Errorf("%v ignores the field %s: omit it in this test, or add it to message/hash.go "+
					"so that messages without it keep their hashes", hash, f.Name())
			}
		}
	}
}

package rest

import (
	"encoding/json"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/testutil/fieldtest"
)

// What an answer has can be published again. nwaku's clients have a strict schema, so omit a field here
// that nwaku's JSON lacks.
func TestJSONCarriesEveryField(t *testing.T) {
	s := new(Server)
	for _, f := range fieldtest.All(t) {
		want := f.Message(t)
		answer, err := json.Marshal(s.toJSONMessage(want, proofIfNotEmpty))
		if err != nil {
			t.Fatal(err)
		}
		var request Message
		if err := request.read(answer); err != nil {
			t.Errorf("%v: add the field %s to Message.read in message.go", err, f.Name())
		} else if got := s.toProtoMessage(&request); !proto.Equal(got, want) {
			t.Errorf("%s gives %v: add the field %s to Message, toJSONMessage and toProtoMessage in message.go, "+
				"or omit it in this test", answer, got, f.Name())
		}
		for _, schema := range []string{"Message", "NewMessage"} {
			reference := json.RawMessage(`{"$ref": "#/components/schemas/` + schema + `"}`)
			if err := validate(reference, string(answer)); err != nil {
				t.Errorf("%v: add the field %s to the schema %s in openapi.json", err, f.Name(), schema)
			}
		}
	}
}

package pb_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/message/pb/testdata/order"
)

// order.proto imports "message.proto" without its directory, as an application's schema may.
func TestSchemaThatImportsTheBareNameWorks(t *testing.T) {
	want := &order.Order{Message: &pb.WakuMessage{Payload: []byte("payload"), Timestamp: proto.Int64(7)}}
	for name, codec := range map[string]struct {
		encode func(proto.Message) ([]byte, error)
		decode func([]byte, proto.Message) error
	}{
		"wire": {proto.Marshal, proto.Unmarshal},
		"JSON": {protojson.Marshal, protojson.Unmarshal},
	} {
		data, err := codec.encode(want)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := new(order.Order)
		if err := codec.decode(data, got); err != nil || !proto.Equal(got, want) {
			t.Errorf("%s: got %v, %v, want %v", name, got, err, want)
		}
	}
}

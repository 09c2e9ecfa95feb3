package routes

import (
	"bytes"
	"os"
	"testing"

	"github.com/msgpath/msgpath/cmd/msgpath/internal/audit/testdata/node"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/base/probe"
)

func TestAudit(t *testing.T) {
	const numMessages, smallPayload, largePayload = 2, 100, 20_100
	for _, name := range []string{"first", "second"} {
		run := func(payloadSize int) []counters.Set {
			n := node.New()
			for _, handle := range cases {
				for range numMessages {
					handle(n, bytes.Repeat([]byte{1}, payloadSize))
				}
			}
			return []counters.Set{n.Counts}
		}
		route := probe.Route{
			Name: name, Messages: numMessages, PayloadGrowth: largePayload - smallPayload,
			Work: probe.Growth(run, smallPayload, largePayload),
		}
		if err := route.Print(os.Stdout); err != nil {
			t.Fatal(err)
		}
	}
}

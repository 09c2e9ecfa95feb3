package main

import (
	"io"
	"testing"

	"github.com/msgpath/msgpath/node"
)

func TestConnectionFlags(t *testing.T) {
	for _, c := range []struct {
		args         []string
		perIP, total int
	}{
		{nil, node.DefaultConnsPerIP, 0},
		{[]string{"--conns-per-ip=700", "--max-conns=900"}, 700, 900},
	} {
		o, err := configure(new(flags), c.args, io.Discard, io.Discard)
		if err != nil || o.ConnsPerIP != c.perIP || o.MaxConns != c.total {
			t.Errorf("%v: %d per address, %d in total, error %v, want %d and %d", c.args, o.ConnsPerIP, o.MaxConns, err, c.perIP, c.total)
		}
	}
}

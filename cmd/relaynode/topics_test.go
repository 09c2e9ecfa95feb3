package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestTopicsThatPeersIgnore(t *testing.T) {
	numbered := func(n int) (args []string) {
		for i := range n {
			args = append(args, fmt.Sprint("--topic=t", i))
		}
		return args
	}
	longest := "--topic=" + strings.Repeat("x", 512)
	for _, c := range []struct {
		args []string
		want string
	}{
		{append(numbered(255), longest), ""},
		{[]string{longest + "x"}, "has 513 bytes, and peers ignore a name with more than 512"},
		{numbered(257), "--topic: 257 topics, but peers ignore all beyond the first 256"},
	} {
		_, err := configure(new(flags), c.args, io.Discard, io.Discard)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%d arguments: error %v, want %q", len(c.args), err, c.want)
		}
	}
}

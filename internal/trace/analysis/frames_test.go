package analysis

import (
	"strings"
	"testing"
)

// A frame is the user's own if it is in the main module, or in a module that is replaced by a local folder. A nested
// module that is an ordinary dependency does not count.
func TestTraceFrames(t *testing.T) {
	file := v1File{build: newBuild()}
	for _, line := range []string{
		"path\texample.org/relay/cmd/relay", "mod\texample.org/relay\t(devel)\t", "dep\texample.org/relay/api\tv1.2.0\th1:x",
		"dep\texample.org/wire\tv1.0.0", "=>\t../wire\t(devel)\t", "dep\texample.org/fork\tv1.0.0", "=>\texample.org/other\tv1.0.1\th1:x",
		"dep\tgopkg.in/yaml.v3\tv3.0.1\th1:x",
	} {
		file.build.parseLine(strings.Split(line, "\t"))
	}
	for _, test := range []struct {
		text, function, line string
		own                  bool
	}{
		{"example.org/relay/topic.(*Topic).validate /src/relay/topic/validate.go:86", "topic.(*Topic).validate", "topic/validate.go:86", true},
		{"example.org/relay/topic.(*Topic).run.func1.2 /src/relay/topic/run.go:8", "topic.(*Topic).run", "topic/run.go:8", true},
		{"example.org/relay/topic.(*Topic).join.(*Topic).check.func1 /src/relay/topic/check.go:8", "topic.(*Topic).check", "topic/check.go:8", true},
		{"example.org/relay/topic_test.TestTopic /src/relay/topic/topic_test.go:8", "topic_test.TestTopic", "topic/topic_test.go:8", true},
		{"main.main /src/relay/cmd/relay/main.go:20", "main.main", "cmd/relay/main.go:20", true},
		{"example.org/relay/api.Call /mod/api@v1.2.0/call.go:3", "api.Call", "example.org/relay/api/call.go:3", false},
		{"example.org/relayed.Call /mod/relayed/call.go:3", "relayed.Call", "example.org/relayed/call.go:3", false},
		{"example.org/wire.Decode /src/wire/my files/wire.go:3", "wire.Decode", "example.org/wire/wire.go:3", true},
		{"example.org/fork/x.Do /mod/other@v1.0.1/x/x.go:3", "x.Do", "example.org/fork/x/x.go:3", false},
		{"gopkg.in/yaml%2ev3.(*Decoder).Decode /mod/yaml.v3@v3.0.1/yaml.go:3", "yaml.v3.(*Decoder).Decode", "gopkg.in/yaml.v3/yaml.go:3", false},
		{"example.org/relay.Map[go.shape.*example.org/x/y.T].func1 /src/relay/map.go:3", "relay.Map[...]", "map.go:3", true},
		{"encoding/json.Unmarshal /usr/lib/go/src/encoding/json/decode.go:113", "json.Unmarshal", "encoding/json/decode.go:113", false},
	} {
		f, err := file.parseFrame(test.text)
		if err != nil || f.Function != test.function || f.Line != test.line || f.Own != test.own {
			t.Errorf("%s: got %s, %s, own %v, %v", test.text, f.Function, f.Line, f.Own, err)
		}
	}
}

func TestLibraryPackageIn(t *testing.T) {
	b := build{mainModule: "relay"}
	for _, test := range [][3]string{ // directory, root of the standard library, expected package
		{"/go/src/sync", "/go/src/", "sync"},
		{"/cache/pkg/mod/example.org/x@v1.2.0/iter", "/go/src/", "example.org/x/iter"},
		{"/src/relay", "/go/src/", ""},
		{"sync", "", "sync"},
		{"example.org/x@v1.2.0", "", "example.org/x"},
		{"example.org/relay", "", ""},
		{"relay/topic", "", ""},
		{"/src/relay", "", ""},
	} {
		if got := b.libraryPackageIn(test[0], test[1]); got != test[2] {
			t.Errorf("%q: got %q", test, got)
		}
	}
}

package check

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/cmd/internal/trace/edit"
)

func TestStubsReplaceOnlyWhatHasErrors(t *testing.T) {
	const source = `package codec

import (
	"bytes"
	_ "example.org/shop/driver"
	"example.org/shop/fresh"
	"testing"
)

var limit = maxBody()

func TestLimit(t *testing.T) {
	maxBody()
}

func helper() {}

func (f frame) size() int { return maxBody() }

func newPool() *Pool { return nil }

var (
	cases = []Pool{}
	wire  = "hello"
	_     = register(Pool{})
)

const (
	first Kind = iota
	second
)

var _ Codec = (*frame)(nil)
`
	const output = `# example.org/shop/codec [example.org/shop/codec.test]
./frame_test.go:4:2: "bytes" imported and not used
codec/frame_test.go:5:2: no required module provides package example.org/shop/driver; to add it:
	go get example.org/shop/driver
codec/frame_test.go:6:2: no required module provides package example.org/shop/fresh; to add it:
./frame_test.go:10:13: undefined: maxBody
/tmp/my files/frame_test.go:13:2: undefined: maxBody
	./frame_test.go:16:6: other declaration of helper
./frame.go:16:1: missing return
./frame_test.go:18: undefined: maxBody
./frame_test.go:20:17: undefined: Pool
./frame_test.go:23:12: undefined: Pool
./frame_test.go:25:19: undefined: Pool
./frame_test.go:29:8: undefined: Kind
./frame_test.go:33:7: undefined: Codec
`
	want := strings.NewReplacer(
		`"bytes"`, `_ "bytes"`,
		`"example.org/shop/fresh"`, `_ "unsafe"`,
		"{\n\tmaxBody()\n}", stubBody+"\n\n",
		"{ return maxBody() }", stubBody,
		"{ return nil }", stubBody,
		"var _ Codec = (*frame)(nil)", "",
		"cases = []Pool{}", "",
		"const (\n\tfirst Kind = iota\n\tsecond\n)", "\n\n\n",
	).Replace(source)

	const inSignature = "./frame_test.go:20:17: undefined: Pool"
	withoutHelper := strings.Replace(want, "func newPool() *Pool "+stubBody, "", 1)

	for _, round := range []struct{ text, output, want string }{
		{source, output, want},
		{want, inSignature, withoutHelper},
		{withoutHelper, inSignature, withoutHelper}, // an unchanged file ends the cycle of stubbing and building
		{want, "./frame_test.go:18:23: undefined: Size", want},
		{want, "./frame_test.go:18:9: undefined: frame", strings.Replace(want, "func (f frame) size() int "+stubBody, "", 1)},
	} {
		file, err := edit.Parse("frame_test.go", []byte(round.text))
		if err != nil {
			t.Fatal(err)
		}
		if difference := cmp.Diff(round.want, string(withStubs(file, compileErrors(round.output)))); difference != "" {
			t.Error(difference)
		}
	}
}

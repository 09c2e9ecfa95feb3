package check

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/internal/trace/edit"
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
`
	want := strings.NewReplacer(
		`"bytes"`, `_ "bytes"`,
		`"example.org/shop/fresh"`, `_ "unsafe"`,
		"{\n\tmaxBody()\n}", stubBody+"\n\n",
		"{ return maxBody() }", stubBody,
	).Replace(source)

	// The second round changes nothing, which ends the builds.
	for _, text := range []string{source, want} {
		file, err := edit.Parse("frame_test.go", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if difference := cmp.Diff(want, string(withStubs(file, compileErrors(output)))); difference != "" {
			t.Error(difference)
		}
	}
}

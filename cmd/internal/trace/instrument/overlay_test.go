package instrument

import (
	"slices"
	"testing"
)

// The inputs are values of -trimpath, as the go command passes them to a tool.
func TestOverlayOf(t *testing.T) {
	replaced := overlay{{original: "/src/nats/a.go", actual: "/old/1"}}
	for trimpath, want := range map[string]overlay{
		"/build/b001=>": nil,
		"/src/nats=>example.org/nats.go;/build/b001=>":                                  nil,
		"/old/1=>/src/nats/a.go":                                                        replaced,
		"/old/1=>/src/nats/a.go;/old/2=>/src/nats/a.s;/build/b001=>":                    replaced,
		"/src/nats=>example.org/nats.go;/old/1=>example.org/nats.go/a.go;/build/b001=>": replaced,
	} {
		if got := overlayOf(trimpath); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", trimpath, got, want)
		}
	}
}

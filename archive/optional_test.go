package archive_test

import (
	"context"
	"io"
	"testing"

	"github.com/msgpath/msgpath/archive"
)

type (
	wrapper     struct{ archive.Backend }
	nested      struct{ *wrapper }
	Wider       interface{ archive.Backend }
	embedsWider struct {
		io.Writer
		Wider
	}
	overrider     struct{ archive.Backend }
	embedsPrivate struct{ backend }
	backend       interface{ archive.Backend }
)

func (overrider) Fsync(context.Context) error { return nil }

func TestAs(t *testing.T) {
	inner := archive.NewMemory()
	for name, c := range map[string]struct {
		backend archive.Backend
		want    archive.Fsyncer
	}{
		"itself":                   {inner, inner},
		"embedded":                 {wrapper{inner}, inner},
		"twice, through a pointer": {&wrapper{wrapper{inner}}, inner},
		"in an embedded struct":    {nested{&wrapper{inner}}, inner},
		"as another interface":     {embedsWider{io.Discard, inner}, inner},
		"the wrapper's own":        {wrapper{overrider{inner}}, overrider{inner}},
		"unexported":               {embedsPrivate{inner}, nil},
		"nil field":                {wrapper{}, nil},
		"nil struct":               {nested{}, nil},
		"nil pointer":              {(*wrapper)(nil), nil},
		"nil":                      {nil, nil},
	} {
		if got, ok := archive.As[archive.Fsyncer](c.backend); got != c.want || ok != (c.want != nil) {
			t.Errorf("%s: got %T, %v, want %T", name, got, ok, c.want)
		}
	}
}

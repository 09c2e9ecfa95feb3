package recorder

import "testing"

// nested describes a decode event, with the decodes that happen during it.
type nested struct {
	flags  int
	bytes  int64
	inside []nested
}

func (e nested) run(s *nesting) (variant string, isRecorded bool) {
	call := s.enter(Decode | e.flags)
	for _, inner := range e.inside {
		inner.run(s)
	}
	s.leave(call, Decode|e.flags)
	return s.settle(call, Decode|e.flags, e.bytes)
}

// Wrapper marks a hand-written Unmarshal method, and SinceFour an event that trace format 3 did not count.
func TestOuterDecodeVariant(t *testing.T) {
	const (
		own     = OwnWrapper | SinceFour
		dropped = "not recorded"
	)
	oldCodec := func(bytes int64) []nested { return []nested{{0, bytes, nil}} }
	newCodec := func(bytes int64) []nested { return []nested{{SinceFour, bytes, nil}} }
	for name, test := range map[string]struct {
		nested
		want string
	}{
		"a codec":                                   {nested{0, 1000, nil}, ""},
		"a codec that format 3 lacked":              {nested{SinceFour, 1000, nil}, VariantSinceFour},
		"a stream of unknown size":                  {nested{Unsized | SinceFour, 0, nil}, VariantUnsized},
		"a method that calls no codec":              {nested{Wrapper, 1000, nil}, ""},
		"one that format 3 lacked":                  {nested{own, 1000, nil}, VariantSinceFour},
		"a method that delegates":                   {nested{Wrapper, 1000, oldCodec(500)}, dropped},
		"to a codec that format 3 lacked":           {nested{Wrapper, 1000, newCodec(500)}, VariantSuperseded},
		"own code that delegates":                   {nested{own, 1000, oldCodec(500)}, dropped},
		"to a library's method":                     {nested{own, 1000, []nested{{Wrapper, 500, nil}}}, dropped},
		"to a stream of unknown size":               {nested{own, 1000, []nested{{Unsized | SinceFour, 0, oldCodec(500)}}}, VariantSinceFour},
		"a codec for the header":                    {nested{Wrapper, 1000, oldCodec(499)}, VariantEnclosing},
		"in own code":                               {nested{own, 1000, newCodec(64)}, VariantEnclosing},
		"around a library's method with one":        {nested{own, 1000, []nested{{Wrapper, 1000, oldCodec(64)}}}, dropped},
		"beside a stream that hid it from format 3": {nested{Wrapper, 1000, append(newCodec(64), nested{Unsized | SinceFour, 0, oldCodec(500)})}, dropped},
	} {
		got, isRecorded := test.run(new(nesting))
		if !isRecorded {
			got = dropped
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

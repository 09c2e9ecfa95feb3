package event

import "testing"

func TestNamesIdentifyKinds(t *testing.T) {
	for _, kind := range All() {
		if Of(kind.String()) != kind || CountedBy(kind.CountMetric()) != kind || SizedBy(kind.BytesMetric()) != kind {
			t.Errorf("%s shares a name with another kind", kind)
		}
		if kind.Verb() == "" || kind.Participle() == "" {
			t.Errorf("%s lacks a verb", kind)
		}
	}
	for _, name := range []string{"", "Copy", "copies"} {
		if kind := Of(name); kind.IsKnown() {
			t.Errorf("%q names %s", name, kind)
		}
	}
}

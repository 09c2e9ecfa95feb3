package option

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestErrorsNameTheirFields(t *testing.T) {
	errs := []error{io.EOF, nil}
	report := Reporter(&errs, "node: options")
	report(At("Listen", 2), "%q requires %s and %s: %w", "TLS", Field("TLS"), Field("Other"), io.ErrClosedPipe)
	err := errors.Join(append(errs, fmt.Errorf("Retention: %w", Errorf("archive", "Age", "is negative")))...)

	all := All(err)
	if len(all) != 2 || all[0].Field != "Listen" || all[1].Scope != "archive" || !errors.Is(err, io.ErrClosedPipe) {
		t.Fatalf("found %q in %q", all, err)
	}
	if got, want := all[0].Error(), `node: options: Listen[2] "TLS" requires TLS and Other: io: read/write on closed pipe`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := all[0].Problem(map[Field]string{"TLS": "--tls"}), `"TLS" requires --tls and Other: io: read/write on closed pipe`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

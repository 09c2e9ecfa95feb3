package report

import (
	"io"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestDeprecatedWrite(t *testing.T) {
	var sides []Side
	for _, name := range []string{"before.json", "after.json"} {
		result, err := verdict.ReadFiles("../../docs/examples/" + name)
		if err != nil {
			t.Fatal(err)
		}
		sides = append(sides, Side{name, result})
		var page strings.Builder
		if err := Write(&page, Input{Sides: sides}); err != nil || !strings.Contains(page.String(), "zerocopy") {
			t.Fatalf("%d sides: %v, or the page lacks the run", len(sides), err)
		}
		if shown := strings.Contains(page.String(), "once more"); shown != (len(sides) == 2) {
			t.Errorf("%d sides: regression shown: %v", len(sides), shown)
		}
	}
	if err := Write(io.Discard, Input{Sides: append(sides, sides[0])}); err == nil {
		t.Error("a third side was dropped without an error")
	}
}

//go:build msgpathcounters

package lint

import (
	"slices"
	"testing"

	_ "github.com/msgpath/msgpath/archive"
	_ "github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	_ "github.com/msgpath/msgpath/filter"
	_ "github.com/msgpath/msgpath/internal/rest"
	"github.com/msgpath/msgpath/internal/tool/provezero"
	_ "github.com/msgpath/msgpath/relay"
	_ "github.com/msgpath/msgpath/storesync"
	_ "github.com/msgpath/msgpath/waku/lightpush"
	_ "github.com/msgpath/msgpath/waku/store"
)

// TestDeclaredSites compares the committed list with the sites that exist when
// the program runs. A package with sites must be imported above.
func TestDeclaredSites(t *testing.T) {
	listed, err := provezero.ReadSites(sitesFile)
	if err != nil {
		t.Fatal(err)
	}
	if declared := counters.Sites(); !slices.Equal(declared, listed) {
		t.Errorf("declared at run time\n\t%v\n%s lists\n\t%v", declared, sitesFile, listed)
	}
}

//go:build msgpathcounters

package rest_test

import (
	"slices"
	"testing"

	_ "github.com/msgpath/msgpath/archive"
	_ "github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	_ "github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/internal/base/sitelist"
	_ "github.com/msgpath/msgpath/relay"
	_ "github.com/msgpath/msgpath/storesync"
	_ "github.com/msgpath/msgpath/waku/lightpush"
	_ "github.com/msgpath/msgpath/waku/store"
)

// TestDeclaredSites compares sites.txt with the counter sites that exist at run time. Every package with such sites
// must be imported above. The test is here because only code below cmd/relaynode can import package rest.
func TestDeclaredSites(t *testing.T) {
	const sitesFile = "../../../test/lint/sites.txt"
	listed, err := sitelist.Read(sitesFile)
	if err != nil {
		t.Fatal(err)
	}
	if declared := counters.Sites(); !slices.Equal(declared, listed) {
		t.Errorf("declared at run time\n\t%v\n%s lists\n\t%v", declared, sitesFile, listed)
	}
}

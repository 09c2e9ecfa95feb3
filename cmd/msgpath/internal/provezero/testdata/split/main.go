// Command split counts in one package, at a site that another declares.
package main

import (
	"fmt"
	"os"

	notes "github.com/msgpath/msgpath/cmd/msgpath/internal/provezero/testdata/split/notes.v2"
	"github.com/msgpath/msgpath/cmd/msgpath/internal/provezero/testdata/split/state"
	"github.com/msgpath/msgpath/counters"
)

func main() {
	fmt.Println(notes.Keep(&state.Node{Counts: counters.New()}, os.Args[0]))
}

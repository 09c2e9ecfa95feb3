package budgets

import (
	"fmt"
	"strings"

	"github.com/msgpath/msgpath"
)

// Names returns the names of the budgets, sorted.
func Names() []string { return []string{"acceptance", "counts", "memory"} }

// Read returns the file name and the text of a budget.
func Read(name string) (file string, text []byte, err error) {
	if text, err = msgpath.Budget(name); err != nil {
		return "", nil, fmt.Errorf("budgets: read budget %q: there are %s", name, strings.Join(Names(), ", "))
	}
	return name + ".yaml", text, nil
}

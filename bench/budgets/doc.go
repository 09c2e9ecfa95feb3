// Package budgets returns the YAML files that set limits on the results of this project's own benchmark.
//
// Deprecated: Use [github.com/msgpath/msgpath.Budget].
package budgets

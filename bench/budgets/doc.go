// Package budgets returns the budgets of this project's own benchmark.
//
// Deprecated: Use [github.com/msgpath/msgpath.Budget].
package budgets

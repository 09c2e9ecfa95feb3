package option

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Field is the name of an option, such as "Waku.Shards". Where the text of an error mentions another option, pass
// that option to [Errorf] as a Field, so that [Error.Problem] can replace the name.
type Field string

// At returns the Field for one element of a list.
func At(list Field, i int) Field { return Field(fmt.Sprintf("%s[%d]", list, i)) }

// An Error says what is wrong with one option.
type Error struct {
	Scope string // the prefix of the error's text, such as "node: options"
	Field Field  // the invalid option, without the index that At adds

	format string
	args   []any
	err    error
}

// Errorf returns an *Error with the text "scope: field problem". format is as for fmt.Errorf.
func Errorf(scope string, field Field, format string, args ...any) error {
	name, _, _ := strings.Cut(string(field), "[")
	err := fmt.Errorf("%s: %s %w", scope, field, fmt.Errorf(format, args...))
	return &Error{Scope: scope, Field: Field(name), format: format, args: args, err: err}
}

// Reporter returns a function that appends the result of [Errorf] to errs.
func Reporter(errs *[]error, scope string) func(field Field, format string, args ...any) {
	return func(field Field, format string, args ...any) {
		*errs = append(*errs, Errorf(scope, field, format, args...))
	}
}

func (e *Error) Error() string { return e.err.Error() }
func (e *Error) Unwrap() error { return e.err }

// Problem returns the error's text without the scope and the field. If the text mentions other options, each is
// replaced by its entry in names, if it has one.
func (e *Error) Problem(names map[Field]string) string {
	args := slices.Clone(e.args)
	for i, arg := range args {
		if field, ok := arg.(Field); ok {
			args[i] = cmp.Or(names[field], string(field))
		}
	}
	return fmt.Errorf(e.format, args...).Error()
}

// All returns each *Error that err is, wraps or joins, in order.
func All(err error) (all []*Error) {
	switch err := err.(type) {
	case *Error:
		return []*Error{err}
	case interface{ Unwrap() error }:
		return All(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, part := range err.Unwrap() {
			all = append(all, All(part)...)
		}
	}
	return all
}

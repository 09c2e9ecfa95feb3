package option

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A Field is the name of an option, such as "Waku.Shards". If an error's text mentions a second option, pass that
// option's name in the args of [Errorf] as a Field, so that [Error.Problem] can replace it, for example by a flag.
type Field string

// At returns the Field for element i of an option that is a list, such as "Waku.Shards[2]".
func At(list Field, i int) Field { return Field(fmt.Sprintf("%s[%d]", list, i)) }

// An Error says what is wrong with one option.
type Error struct {
	Scope string // the prefix of the error's text, such as "node: options"
	Field Field  // the invalid option, without the index that At adds

	format string
	args   []any
	err    error
}

// Errorf returns an *Error with the text "scope: field problem", where problem is fmt.Errorf(format, args...).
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

// All returns every *Error in err's tree of wrapped and joined errors, in order.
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

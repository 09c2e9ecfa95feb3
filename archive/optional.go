package archive

import (
	"context"
	"reflect"
	"time"

	"github.com/msgpath/msgpath/message"
)

// The interfaces below are the optional methods of a [Backend]. An Archive and a node look for them with
// [As], so a wrapper that embeds Backend keeps those of the backend inside it.

// An Fsyncer says when its rows survive a loss of power. A node calls Fsync before it confirms a message
// to its sender. For a backend without Fsync it logs a warning, and confirms as soon as Insert has
// returned.
type Fsyncer interface {
	// Fsync returns when all rows that were inserted before are as durable as the backend can make them.
	// It returns nil at once if Insert leaves nothing to do.
	Fsync(context.Context) error
}

// A Checkpointer puts off work that it would otherwise do in Close. See [Archive.Checkpoint].
type Checkpointer interface {
	// Checkpoint does that work now. Inserts may run meanwhile.
	Checkpoint(context.Context) error
}

// A ReadyReporter knows of trouble that no failed insert shows. See [Archive.Ready].
type ReadyReporter interface {
	// Ready returns nil, or why the backend cannot store. It must not block.
	Ready() error
}

// A Checker can check the structure of its database. node.VerifyArchive reports the findings.
type Checker interface {
	// Check returns what is wrong with the database, apart from single rows. It changes nothing.
	Check(context.Context) (findings []string, err error)
}

// A Sharer may be written to by several nodes. A node then delivers a message that another has stored
// first, and looks for their messages regularly. Without the method it takes them for duplicates.
type Sharer interface {
	// Shared reports whether other nodes insert and delete too.
	Shared() bool
}

// A Joiner keeps the nodes that share it to one hash and one retention. Without the method a node calls
// [CheckHash].
type Joiner interface {
	// Join is called once, before the first insert. An error keeps the node from starting.
	Join(context.Context, message.Algorithm, Retention) error
}

// A PruneGate decides when the retention of one of several nodes may delete.
type PruneGate interface {
	// MayPrune is called before each batch of deletions. If wait is positive, it is called again after
	// so long. An error ends the pass.
	MayPrune(context.Context) (wait time.Duration, err error)
}

// As returns b as a T, such as one of the optional interfaces. If b is no T and is a struct, or a pointer
// to one, that embeds Backend or another exported interface with its methods, As looks at the embedded
// value in the same way: Go promotes only the five methods of Backend from it. A wrapper that holds its
// backend in a named field has to forward the optional methods itself.
func As[T any](b Backend) (t T, ok bool) {
	for ; b != nil; b = embedded(b) {
		if t, ok = b.(T); ok {
			break
		}
	}
	return t, ok
}

// embedded returns the Backend that b embeds as an interface, or nil.
func embedded(b Backend) Backend {
	v := reflect.Indirect(reflect.ValueOf(b))
	if v.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(v.Type()) {
		if !f.Anonymous || !f.IsExported() || f.Type.Kind() != reflect.Interface {
			continue
		}
		if field, err := v.FieldByIndexErr(f.Index); err == nil { // an error is a nil pointer on the way
			if inner, ok := field.Interface().(Backend); ok {
				return inner
			}
		}
	}
	return nil
}

package archive

import (
	"context"
	"reflect"
	"time"

	"github.com/msgpath/msgpath/message"
)

// The interfaces below are the optional methods of a [Backend]. An Archive and a node look for them with
// [As], so they also find the methods of a backend that is wrapped in a struct that embeds Backend.

// An Fsyncer can wait until its rows would survive a loss of power. A node calls Fsync before it confirms a
// message to its sender. For a backend without Fsync the node logs a warning, and confirms as soon as Insert has
// returned.
type Fsyncer interface {
	// Fsync returns when all rows that were inserted before the call are as durable as the backend can make them.
	// It returns nil at once if Insert has already made them so.
	Fsync(context.Context) error
}

// A Checkpointer is a backend that puts off some work until Close, unless asked earlier. See [Archive.Checkpoint].
type Checkpointer interface {
	// Checkpoint does that work now. Inserts may run meanwhile.
	Checkpoint(context.Context) error
}

// A ReadyReporter reports problems that do not show as a failed insert. See [Archive.Ready].
type ReadyReporter interface {
	// Ready returns nil, or why the backend cannot store. It must not block.
	Ready() error
}

// A Checker can check the structure of its database. node.VerifyArchive reports the findings.
type Checker interface {
	// Check returns the faults in the database's structure, and changes nothing. [Verify] checks each row.
	Check(context.Context) (findings []string, err error)
}

// A Sharer is a backend that several nodes may write to. If Shared returns true, a node delivers a message even if
// another node has stored it first, and regularly looks for messages that other nodes have stored. Otherwise a node
// treats a message that is already stored as a duplicate.
type Sharer interface {
	// Shared reports whether other nodes insert and delete too.
	Shared() bool
}

// A Joiner is a backend that ensures that all nodes that share it use the same hash algorithm and retention. For a
// backend that is not a Joiner, a node calls [CheckHash] instead.
type Joiner interface {
	// Join is called once, before the first insert. An error keeps the node from starting.
	Join(context.Context, message.Algorithm, Retention) error
}

// A PruneGate is a shared backend that decides when this node's retention may delete.
type PruneGate interface {
	// MayPrune is called before each batch of deletions, and returns 0 to allow the batch. If wait is positive,
	// MayPrune is called again after that time. An error makes [Archive.Prune] stop and return it.
	MayPrune(context.Context) (wait time.Duration, err error)
}

// As returns b as a T, such as one of the optional interfaces. If b is not a T but wraps another backend, As tries
// that backend in the same way. It recognizes as a wrapper a struct, or a pointer to one, that embeds Backend or
// another exported interface with Backend's methods:
//
//	type logging struct{ archive.Backend } // has no Fsync method, even if the embedded backend has one
//
// A wrapper that holds its backend in a named field has to forward the optional methods itself.
func As[T any](b Backend) (t T, ok bool) {
	for ; b != nil; b = embeddedBackend(b) {
		if t, ok = b.(T); ok {
			break
		}
	}
	return t, ok
}

// embeddedBackend returns the Backend that b embeds as an interface, or nil.
func embeddedBackend(b Backend) Backend {
	v := reflect.Indirect(reflect.ValueOf(b))
	if v.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(v.Type()) {
		if !f.Anonymous || !f.IsExported() || f.Type.Kind() != reflect.Interface {
			continue
		}
		if value, err := v.FieldByIndexErr(f.Index); err == nil { // fails only if the path to the field has a nil pointer
			if inner, ok := value.Interface().(Backend); ok {
				return inner
			}
		}
	}
	return nil
}

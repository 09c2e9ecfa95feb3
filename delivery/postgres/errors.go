package postgres

import (
	"errors"
	"fmt"

	"github.com/msgpath/msgpath/delivery"
)

// SQLSTATE codes.
const (
	serialization      = "40001"
	deadlock           = "40P01"
	notSupported       = "0A000"
	invalidBytes       = "22021"
	untranslatable     = "22P05"
	readOnly           = "25006"
	failedTransaction  = "25P02"
	unknownStatement   = "26000"
	duplicateStatement = "42P05"
	lockTimeout        = "55P03"
	leaseLost          = "MP001" // raised by delivery_take
)

var (
	errIgnored = errors.New("postgres: a statement of the handler failed, and the handler returned nil")
	errEnded   = errors.New("postgres: the handler has ended the transaction")
)

// serverError is an error of the server, as pgx and lib/pq return it.
type serverError interface {
	error
	SQLState() string
}

// code returns the SQLSTATE of err, or "".
func code(err error) string {
	if e, ok := errors.AsType[serverError](err); ok {
		return e.SQLState()
	}
	return ""
}

// explained is an error that has been through explain.
type explained struct{ error }

func (e explained) Unwrap() error { return e.error }

// explain adds to an error of the server what workers and operators need to know about it.
func explain(err error) error {
	if _, done := errors.AsType[explained](err); done {
		return err
	}
	switch code(err) {
	case serialization, deadlock:
		return explained{fmt.Errorf("%w: %w", delivery.ErrGaveWay, err)}
	case unknownStatement, duplicateStatement:
		return explained{fmt.Errorf("%w: behind PgBouncer in transaction mode, add default_query_exec_mode=exec to "+
			"pgx's connection string, or set max_prepared_statements in PgBouncer 1.21 or later", err)}
	}
	return err
}

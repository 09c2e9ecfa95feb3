package postgres

import (
	"errors"
	"fmt"

	"github.com/msgpath/msgpath/delivery"
)

// SQLSTATE codes.
const (
	codeSerializationFailure = "40001"
	codeDeadlock             = "40P01"
	codeNotSupported         = "0A000"
	codeInvalidBytes         = "22021"
	codeUntranslatable       = "22P05"
	codeReadOnly             = "25006"
	codeFailedTransaction    = "25P02"
	codeUnknownStatement     = "26000"
	codeDuplicateStatement   = "42P05"
	codeLockTimeout          = "55P03"
	codeLeaseLost            = "MP001" // raised by the SQL function delivery_take if the claim no longer has the message
)

var (
	errIgnoredFailure = errors.New("postgres: a statement of the handler failed, and the handler returned nil")
	errEndedByHandler = errors.New("postgres: the handler has ended the transaction")
)

// serverError is an error of the server, as pgx and lib/pq return it.
type serverError interface {
	error
	SQLState() string
}

// sqlState returns the SQLSTATE of err, or "".
func sqlState(err error) string {
	if e, ok := errors.AsType[serverError](err); ok {
		return e.SQLState()
	}
	return ""
}

// explainedError marks an error that explainError has wrapped, so that it is not wrapped twice.
type explainedError struct{ error }

func (e explainedError) Unwrap() error { return e.error }

// explainError wraps a serialization failure or a deadlock in delivery.ErrGaveWay. To an error that prepared statements
// cause behind PgBouncer, it adds advice on the settings to change. It returns other errors unchanged.
func explainError(err error) error {
	if _, done := errors.AsType[explainedError](err); done {
		return err
	}
	switch sqlState(err) {
	case codeSerializationFailure, codeDeadlock:
		return explainedError{fmt.Errorf("%w: %w", delivery.ErrGaveWay, err)}
	case codeUnknownStatement, codeDuplicateStatement:
		return explainedError{fmt.Errorf(
			"%w: behind PgBouncer in transaction mode, add default_query_exec_mode=exec to "+
				"pgx's connection string, or set max_prepared_statements in PgBouncer 1.21 or later", err)}
	}
	return err
}

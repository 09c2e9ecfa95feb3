package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/msgpath/msgpath/internal/escape"
)

// A StatusError is an answer other than 200.
type StatusError struct {
	Code int
	Text string
}

func (e *StatusError) Error() string { return e.Text }

func errorf(code int, format string, args ...any) error {
	return &StatusError{Code: code, Text: fmt.Sprintf(format, args...)}
}

// badRequest returns err as an answer with status 400, and nil for nil.
func badRequest(err error) error {
	if err == nil {
		return nil
	}
	return errorf(http.StatusBadRequest, "%v", err)
}

// StatusOf returns the status of an answer, which is 500 for an error that has none.
func StatusOf(err error) int {
	if e, ok := errors.AsType[*StatusError](err); ok {
		return e.Code
	}
	return http.StatusInternalServerError
}

// peerStatus returns the HTTP status for a peer's refusal, whose codes mean what HTTP's do.
func peerStatus(code uint32) int {
	if code < 400 || code > 599 {
		return http.StatusInternalServerError
	}
	return int(code)
}

// fail answers an error. It may have a peer's words, which curl would hand to a terminal.
func fail(w http.ResponseWriter, err error) { writeText(w, StatusOf(err), escape.Text(err.Error())) }

// succeed answers with success and no data, unless there is an error, which it returns.
func succeed(w http.ResponseWriter, err error) error {
	if err == nil {
		writeText(w, http.StatusOK, "OK")
	}
	return err
}

// The writers below ignore errors: these mean that the client is gone.

func writeText(w http.ResponseWriter, code int, text string) {
	writeHeader(w, code, "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, text)
}

func writeJSON[T any](w http.ResponseWriter, code int, v T) {
	writeHeader(w, code, "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

func writeHeader(w http.ResponseWriter, code int, contentType string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
}

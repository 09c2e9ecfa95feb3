package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"
)

// readBody returns the body of r, which is one JSON value.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	body, err := s.awaitBody(w, r)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(body, new(skipped)); err != nil {
		return nil, notJSON(err)
	}
	return body, nil
}

// An upload replaces a request's body that has been received before its route is served. It keeps the error
// too, because routes differ in how they answer one.
type upload struct {
	io.ReadCloser
	body []byte
	err  error
}

// awaitBody waits for the body of r, and checks its type and size.
func (s *Server) awaitBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if u, ok := r.Body.(*upload); ok {
		return u.body, u.err
	}
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if kind != "application/json" && kind != "text/plain" {
		return nil, errorf(http.StatusBadRequest, "Content-Type is %q: want application/json", kind)
	}
	limit := int64(max(minBodyLimit, 2*s.maxMessage))
	tooLarge := errorf(http.StatusRequestEntityTooLarge, "the body is larger than %d bytes; a message has at most %d", limit, s.maxMessage)
	if r.ContentLength > limit {
		return nil, tooLarge
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, tooLarge
	}
	if err != nil {
		return nil, notJSON(err)
	}
	return body, nil
}

func notJSON(err error) error { return errorf(http.StatusBadRequest, "the body is not JSON: %v", err) }

// skipped takes any JSON value, so that only the syntax is checked.
type skipped struct{}

func (*skipped) UnmarshalJSON([]byte) error { return nil }

// readList returns the strings in the body of r.
func (s *Server) readList(w http.ResponseWriter, r *http.Request) (list []string, err error) {
	body, err := s.readBody(w, r)
	if err != nil {
		return nil, err
	}
	if err := into(&list, "a list of strings")(body); err != nil {
		return nil, errorf(http.StatusBadRequest, "the body: %v", err)
	}
	return list, nil
}

// A field reads the value of one member of a JSON object.
type field func(value []byte) error

// into returns a field that stores its value in v. want describes the type for an error.
func into[T string | []string | bool | uint32 | int64](v *T, want string) field {
	return func(value []byte) error {
		if !utf8.Valid(value) { // encoding/json would replace the bytes silently
			return errors.New("not valid UTF-8")
		}
		if isNull(value) || json.Unmarshal(value, v) != nil {
			return fmt.Errorf("want %s, not %s", want, excerpt(value))
		}
		return nil
	}
}

// optional returns f with null as another way to leave the member out.
func optional(f field) field {
	return func(value []byte) error {
		if isNull(value) {
			return nil
		}
		return f(value)
	}
}

func isNull(value []byte) bool { return string(bytes.TrimSpace(value)) == "null" }

// excerpt returns the beginning of a value for an error.
func excerpt(value []byte) string {
	const most = 40
	if value = bytes.TrimSpace(value); len(value) > most {
		return strings.ToValidUTF8(string(value[:most]), "") + "..."
	}
	return string(value)
}

// readObject hands each member of a JSON object to its field. Unlike encoding/json it refuses
// repeated names and names in another case, as nwaku does.
func readObject(object []byte, fields map[string]field, required ...string) error {
	d := json.NewDecoder(bytes.NewReader(object))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return fmt.Errorf("want an object, not %s", excerpt(object))
	}
	var seen []string
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return err
		}
		name, _ := t.(string)
		switch {
		case fields[name] == nil:
			return fmt.Errorf("unknown field %.40q: want %s", name, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
		case slices.Contains(seen, name):
			return fmt.Errorf("field %q is given twice", name)
		}
		seen = append(seen, name)
		var value json.RawMessage
		if err = d.Decode(&value); err == nil {
			err = fields[name](value)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	for _, name := range required {
		if !slices.Contains(seen, name) {
			return fmt.Errorf("field %q is missing", name)
		}
	}
	return nil
}

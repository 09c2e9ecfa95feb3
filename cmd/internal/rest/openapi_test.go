package rest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"mime"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/jsonschema-go/jsonschema"
)

type (
	openAPI struct {
		Paths      map[string]map[string]operation
		Components struct {
			Responses map[string]content
			Defs      json.RawMessage `json:"schemas"`
		}
	}
	operation struct {
		Parameters  []parameter
		RequestBody content
		Responses   map[string]content
	}
	parameter struct{ Name, In string }
	content   struct {
		Ref     string `json:"$ref"`
		Content map[string]struct{ Schema json.RawMessage }
	}
)

var document = sync.OnceValue(func() (d openAPI) {
	if err := json.Unmarshal(openAPIDocument, &d); err != nil {
		panic(err)
	}
	return d
})

func TestOpenAPIHasExactlyTheRoutes(t *testing.T) {
	var documented, served []string
	for path, operations := range document().Paths {
		for method, o := range operations {
			documented = append(documented, strings.ToUpper(method)+" "+path)
			for _, m := range regexp.MustCompile(`{(\w+)}`).FindAllStringSubmatch(path, -1) {
				if !slices.Contains(o.Parameters, parameter{m[1], "path"}) {
					t.Errorf("%s %s lacks the parameter %s", method, path, m[1])
				}
			}
		}
	}
	for _, r := range routes {
		served = append(served, r.pattern)
	}
	slices.Sort(documented)
	slices.Sort(served)
	if diff := gocmp.Diff(documented, served); diff != "" || len(served) == 0 {
		t.Errorf("-documented +served:\n%s", diff)
	}
	listen(t, plainNode(), Options{}).get("/openapi.json").has(200, `"openapi": "3.1.0"`)
}

// conforms returns an error if openapi.json does not allow the answer got on the route pattern. If the status is 200,
// it also checks the query and the body of the request.
func conforms(pattern string, query url.Values, body string, got answer) error {
	method, path, _ := strings.Cut(pattern, " ")
	o := document().Paths[path][strings.ToLower(method)]
	kind, _, _ := mime.ParseMediaType(got.header.Get("Content-Type"))
	if slices.Contains([]int{401, 403, 404, 413, 503}, got.code) && kind == "text/plain" && o.Responses["default"].Ref != "" {
		return nil
	}
	response := o.Responses[strconv.Itoa(got.code)]
	if name, ok := strings.CutPrefix(response.Ref, "#/components/responses/"); ok {
		response = document().Components.Responses[name]
	}
	media, ok := response.Content[kind]
	if !ok {
		return fmt.Errorf("no status %d with %s", got.code, kind)
	}
	if kind != "text/plain" {
		if err := validate(media.Schema, got.body); err != nil {
			return fmt.Errorf("answer: %w", err)
		}
	}
	if got.code != 200 {
		return nil
	}
	for name := range query {
		if !slices.Contains(o.Parameters, parameter{name, "query"}) {
			return fmt.Errorf("no parameter %s", name)
		}
	}
	if body == "" || strings.Contains(body, ":null") { // the server accepts null, but openapi.json does not document that
		return nil
	}
	return validate(o.RequestBody.Content["application/json"].Schema, body)
}

var resolved sync.Map // *jsonschema.Resolved by the schema's text

func validate(schema json.RawMessage, text string) error {
	r, ok := resolved.Load(string(schema))
	if !ok {
		whole := fmt.Sprintf(`{"allOf":[%s],"$defs":%s}`, cmp.Or(string(schema), "false"), document().Components.Defs)
		var s jsonschema.Schema
		err := json.Unmarshal([]byte(strings.ReplaceAll(whole, "#/components/schemas/", "#/$defs/")), &s)
		if err == nil {
			r, err = s.Resolve(nil)
		}
		if err != nil {
			return err
		}
		resolved.Store(string(schema), r)
	}
	var v any
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		return err
	}
	return r.(*jsonschema.Resolved).Validate(v)
}

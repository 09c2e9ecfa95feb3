package inbox

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

// Results are the runs read from one or more files, in the order of the files.
type Results struct {
	Baseline  []Baseline
	Sustained []Sustained
}

// IsResult reports whether text looks like a document for [Read], judging by the "kind" field of its first run.
func IsResult(text []byte) bool {
	kind := kindOf(text)
	return kind == KindBaseline || kind == KindSustained || kind == kindPublished
}

var leadingKindPattern = regexp.MustCompile(`^\s*(?:\[\s*)?\{\s*"kind"\s*:\s*"([^"]*)"`)

func kindOf(text []byte) string {
	if found := leadingKindPattern.FindSubmatch(text); found != nil {
		return string(found[1])
	}
	// The kind may not be the first key, because tools such as jq -S reorder keys.
	var runs [1]struct{ Kind string }
	if json.Unmarshal(text, &runs[0]) != nil && json.Unmarshal(text, &runs) != nil {
		return ""
	}
	return runs[0].Kind
}

// Read reads what Write has written: one run, or a list of runs of one kind. It reads the
// published baselines of @nestarc/inbox too.
func Read(text []byte) (r Results, err error) {
	switch kind := kindOf(text); kind {
	case KindBaseline, kindPublished:
		r.Baseline, err = readRuns[Baseline](text)
	case KindSustained:
		r.Sustained, err = readRuns[Sustained](text)
	default:
		err = fmt.Errorf("kind is %q, not %q or %q: give a file that msgpath bench inbox or sustained wrote", kind, KindBaseline, KindSustained)
	}
	return r, err
}

// Schema returns the JSON Schema of what Write writes for runs of one kind.
func Schema[Run Baseline | Sustained]() ([]byte, error) {
	run, err := schemaOf[Run]()
	if err != nil {
		return nil, err
	}
	runRef := &jsonschema.Schema{Ref: "#/$defs/run"}
	text, err := json.MarshalIndent(&jsonschema.Schema{
		Schema: "https://json-schema.org/draft/2020-12/schema",
		AnyOf:  []*jsonschema.Schema{runRef, {Type: "array", Items: runRef}},
		Defs:   map[string]*jsonschema.Schema{"run": run},
	}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("inbox: make JSON Schema: %w", err)
	}
	return append(text, '\n'), nil
}

// schemaOf returns the schema of one run, which rejects negative numbers.
func schemaOf[Run Baseline | Sustained]() (*jsonschema.Schema, error) {
	integer := &jsonschema.Schema{Type: "integer", Minimum: new(0.0)}
	number := &jsonschema.Schema{Type: "number", Minimum: new(0.0)}
	schema, err := jsonschema.For[Run](&jsonschema.ForOptions{TypeSchemas: map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[int](): integer, reflect.TypeFor[int64](): integer, reflect.TypeFor[float64](): number,
	}})
	if err != nil {
		return nil, fmt.Errorf("inbox: make JSON Schema: %w", err)
	}
	return schema, nil
}

// schemaPathReplacer shortens a schema path for an error message. With the leading dot trimmed,
// /properties/scenarios/items/properties/accepted becomes scenarios[].accepted.
var schemaPathReplacer = strings.NewReplacer("/items/properties/", "[].", "/properties/", ".", "/items", "[]", "/additionalProperties", "")

// readRuns decodes one run or a list of runs. It validates text against the schema first, so that an error names the
// field that is missing or wrong.
func readRuns[Run Baseline | Sustained](text []byte) (runs []Run, err error) {
	schema, err := schemaOf[Run]()
	if err != nil {
		return nil, err
	}
	resolved, err := schema.Resolve(nil)
	if err != nil {
		return nil, fmt.Errorf("inbox: resolve JSON Schema: %w", err)
	}
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		text = append(append([]byte("["), text...), ']')
	}
	var documents []any
	err = json.Unmarshal(text, &documents)
	if syntaxErr, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntaxErr.Offset], []byte("\n")), err)
	} else if err != nil {
		return nil, err
	}
	for i, document := range documents {
		if err := resolved.Validate(document); err != nil {
			// The error names each level, as in "validating root: validating /properties/scenarios: …". Keep the last.
			steps := strings.Split(err.Error(), "validating ")
			problem := strings.TrimPrefix(schemaPathReplacer.Replace(steps[len(steps)-1]), ".")
			if strings.Contains(problem, "additional properties") {
				problem += ": if a newer msgpath wrote the file, upgrade this one"
			}
			return nil, fmt.Errorf("run %d: %s", i+1, problem)
		}
	}
	err = json.Unmarshal(text, &runs)
	return runs, err
}

// Write uses these patterns to put each [Sample] on one line, so that two files are easy to compare.
var (
	sampleListPattern      = regexp.MustCompile(`"samples": \[[^\]]*\]`)
	sampleLineBreakPattern = regexp.MustCompile(`\n +(["}])`)
)

// Write writes one run as an object, and several as a list of such objects. It sets their
// Kind and Peaks.
func Write[Run Baseline | Sustained](w io.Writer, runs ...Run) error {
	for i := range runs {
		switch run := any(&runs[i]).(type) {
		case *Baseline:
			run.Kind = KindBaseline
			for j := range run.Scenarios {
				run.Scenarios[j].Errors.replaceNilMaps()
			}
		case *Sustained:
			run.Kind = KindSustained
			for j := range run.Scenarios {
				run.Scenarios[j].Errors.replaceNilMaps()
				run.Scenarios[j].computePeaks()
			}
		}
	}
	var document any = runs
	if len(runs) == 1 {
		document = runs[0]
	}
	var text bytes.Buffer
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	if err := out.Encode(document); err != nil {
		return fmt.Errorf("inbox: write JSON: %w", err)
	}
	compacted := sampleListPattern.ReplaceAllFunc(text.Bytes(), func(list []byte) []byte {
		return sampleLineBreakPattern.ReplaceAll(list, []byte(" $1"))
	})
	if _, err := w.Write(compacted); err != nil {
		return fmt.Errorf("inbox: write JSON: %w", err)
	}
	return nil
}

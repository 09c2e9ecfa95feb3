package page

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // template, style sheet and script
	"encoding/base64"
	"fmt"
	"html/template"
	"net/http"
)

//go:embed page.css
var style string

//go:embed page.js
var script string

//go:embed page.html.tmpl
var templateText string

var tmpl = template.Must(template.New("page").Parse(templateText))

// policy is the Content-Security-Policy. It allows no script or style sheet but the page's own. It forbids network
// requests, form submission, and building HTML from strings, as with innerHTML.
var policy = "default-src 'none'; script-src " + hash(script) + "; style-src " + hash(style) +
	"; img-src data:; base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// hash returns the 'sha256-…' expression that allows text as an inline script or style in a Content-Security-Policy.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text)) //msgpath:uncounted names a script of the page
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// HTML returns the page.
func HTML() ([]byte, error) {
	v, err := newView()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if err := tmpl.Execute(&out, v); err != nil {
		return nil, fmt.Errorf("page: %w", err)
	}
	return out.Bytes(), nil
}

// Handler serves html at / and nothing else.
func Handler(html []byte) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		h := w.Header()
		h.Set("Content-Type", "text/html; charset=utf-8")
		h.Set("Content-Security-Policy", policy+"; frame-ancestors 'none'")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		_, _ = w.Write(html) // an error means that the connection is gone
	})
	return mux
}

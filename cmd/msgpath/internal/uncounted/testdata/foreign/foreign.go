// Package foreign is a relay of somebody else: its messages are structs of its
// own, with JSON around a body, and it has just begun to count.
package foreign

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"encoding/gob"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/counters"
)

var siteHandle = counters.NewSite("foreign.handle")

// A Message is what peers send one another.
type Message struct {
	Topic string `json:"topic"`
	Body  []byte `json:"body"`
}

// A Note has no name and no field that marks it.
type Note struct{ From, Text string }

// A Batch holds a payload under another type's name.
type Batch struct{ Payload json.RawMessage }

// A Post has text in place of bytes.
type Post struct{ Author, Body string }

// Config is no message.
type Config struct {
	Listen string `json:"listen"`
	Peers  []string
}

// A Relay forwards messages.
type Relay struct {
	counts counters.Set
	peers  []io.Writer
	seen   map[[sha1.Size]byte]bool
}

// Handle counts its decode and nothing else.
func (r *Relay) Handle(data []byte) error {
	var m Message
	if err := json.Unmarshal(data, &m); err != nil {
		return err
	}
	if counters.Enabled {
		counters.Decode(r.counts, siteHandle, len(data))
	}
	r.seen[sha1.Sum(data)] = true                                         // want `hash not counted: sha1.Sum in \(\*Relay\).Handle`
	return r.forward(&Message{Topic: m.Topic, Body: bytes.Clone(m.Body)}) // want `copy not counted: bytes.Clone of m.Body in \(\*Relay\).Handle`
}

func (r *Relay) forward(m *Message) error {
	data, err := json.Marshal(m) // want `encode not counted: json.Marshal in \(\*Relay\).forward \(called from \(\*Relay\).Handle\)`
	for _, w := range r.peers {
		_, err = w.Write(data)
	}
	return err
}

// Peek decodes in every way that a message shows itself.
func Peek(data []byte, m *Message, in *http.Request) {
	_ = json.Unmarshal(data, new([]*Message))                     // want `decode not counted: json.Unmarshal in Peek`
	_ = json.Unmarshal(data, new(Batch))                          // want `decode not counted: json.Unmarshal`
	_ = json.Unmarshal(data, new(Post))                           // want `decode not counted: json.Unmarshal`
	_ = json.Unmarshal(m.Body, new(Note))                         // want `decode not counted: json.Unmarshal`
	_ = json.NewDecoder(bytes.NewReader(m.Body)).Decode(new(any)) // want `decode not counted: \(\*json.Decoder\).Decode`
	_ = json.NewDecoder(in.Body).Decode(m)                        // want `decode not counted: \(\*json.Decoder\).Decode`
	_ = gob.NewDecoder(in.Body).Decode(m)                         // want `decode not counted: \(\*gob.Decoder\).Decode`
	_ = xml.Unmarshal(data, m)                                    // want `decode not counted: xml.Unmarshal`
}

// Copies has a copy a line.
func Copies(m *Message, buf *bytes.Buffer) {
	_ = slices.Clone(m.Body)                      // want `copy not counted: slices.Clone of m.Body`
	_ = append([]byte(nil), m.Body...)            // want `copy not counted: append of m.Body`
	_ = slices.Concat([]byte("head"), m.Body)     // want `copy not counted: slices.Concat of m.Body`
	_ = string(m.Body)                            // want `copy not counted: string\(m.Body\)`
	_ = base64.StdEncoding.EncodeToString(m.Body) // want `copy not counted: \(\*base64.Encoding\).EncodeToString of m.Body`
	buf.Write(m.Body)                             // want `copy not counted: \(\*bytes.Buffer\).Write of m.Body`
	copy(make([]byte, len(m.Body)), m.Body)       // want `copy not counted: copy of m.Body`
	_ = strings.Clone(m.Topic)                    // no payload
}

// Settings reads and writes what is no message.
func Settings(m *Message) error {
	data, err := os.ReadFile("config.json")
	if err != nil {
		return err
	}
	var c Config
	if err := json.Unmarshal(data, &c); err != nil {
		return err
	}
	var raw json.RawMessage
	if err := json.Unmarshal(data, &raw); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(map[string]int{"size": len(m.Body)})
}

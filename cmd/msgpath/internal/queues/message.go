package queues

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/message"
)

const (
	shownPayload = 512 // bytes of a payload for people
	pageSize     = 100 // messages in one read or one transaction
	columns      = 80  // of a terminal
)

// tried is a message that was attempted and is not completed.
type tried struct {
	ID           int64     `json:"id"`
	Consumer     string    `json:"consumer"`
	Queue        string    `json:"queue"` // in or out
	Topic        string    `json:"topic"`
	ContentTopic string    `json:"content_topic"`
	Tenant       string    `json:"tenant"`
	Key          string    `json:"key"`
	Attempts     int       `json:"attempts"`
	Due          time.Time `json:"due,omitzero"` // of a message that is not dead
	History      []event   `json:"history"`
	Payload      []byte    `json:"payload"`
}

// event is a delivery.Event in JSON.
type event struct {
	At      time.Time `json:"at"`
	Attempt int       `json:"attempt"`
	What    string    `json:"what"`
	Reason  string    `json:"reason"`
}

func describe(q delivery.Queue, s delivery.Stuck) tried {
	t := tried{
		ID: s.ID, Consumer: q.Consumer, Queue: direction(q), Topic: s.Topic, Tenant: s.Tenant,
		Key: s.Identity.String(), Attempts: s.Attempts, Due: s.Due,
	}
	for _, e := range s.History {
		t.History = append(t.History, event(e))
	}
	m, err := message.Copying.Decode(s.Data) //msgpath:uncounted for an operator, in no node
	if err == nil {
		t.ContentTopic, t.Payload = m.GetContentTopic(), m.GetPayload()
	}
	return t
}

// find returns the message with an id. It returns ID 0 for a message that is completed, waits for
// its first attempt, or does not exist.
func (q *Queues) find(ctx context.Context, id int64) (tried, error) {
	for _, s := range q.all {
		for _, dead := range []bool{true, false} {
			found, err := q.Stuck(ctx, s.ID, dead, id-1, 1)
			if err != nil {
				return tried{}, err
			}
			if len(found) > 0 && found[0].ID == id {
				return describe(s.Queue, found[0]), nil
			}
		}
	}
	return tried{}, nil
}

// dead yields the dead messages of a queue.
func (q *Queues) dead(ctx context.Context, queue delivery.Queue) iter.Seq2[tried, error] {
	return func(yield func(tried, error) bool) {
		for after, more := int64(0), true; more; {
			page, err := q.Stuck(ctx, queue.ID, true, after, pageSize)
			if err != nil {
				yield(tried{}, err)
				return
			}
			for _, s := range page {
				if !yield(describe(queue, s), nil) {
					return
				}
				after = s.ID
			}
			more = len(page) == pageSize
		}
	}
}

// title returns the name of a queue, as "billing in".
func title(q delivery.Queue) string { return printable(q.Consumer) + " " + direction(q) }

func direction(q delivery.Queue) string {
	if q.Outgoing {
		return "out"
	}
	return "in"
}

// reason returns why the last attempt failed.
func (t tried) reason() string {
	for _, e := range slices.Backward(t.History) {
		if reason := cmp.Or(e.Reason, e.What); e.Attempt != 0 { // not of an operator
			return printable(reason)
		}
	}
	return "the reason is not known"
}

var oneLine = strings.NewReplacer("\n", " ", "\r", " ", "\t", " ")

// printable is escape.Line, except that the line breaks and tabs of an error become spaces.
func printable(s string) string { return escape.Line(oneLine.Replace(s)) }

// wrap returns s in lines that fit a terminal and begin with indent.
func wrap(indent, s string) string {
	lines := strings.Split(text.WrapSoft(s, columns-len(indent)), "\n")
	for i := range lines {
		lines[i] = indent + strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "\n")
}

func (t tried) writeJSON(w io.Writer) error {
	return json.NewEncoder(w).Encode(t) //msgpath:uncounted for an operator, in no node
}

// write prints everything about a message.
func (t tried) write(w io.Writer) error {
	state := "dead"
	if !t.Due.IsZero() {
		state = "due at " + t.Due.Local().Format(time.DateTime)
	}
	var s strings.Builder
	fmt.Fprintf(&s, "message %d, %s %s: %s after attempt %d\n\n", t.ID, printable(t.Consumer), t.Queue, state, t.Attempts)
	for _, line := range [][2]string{{"topic", t.Topic}, {"content topic", t.ContentTopic}, {"tenant", t.Tenant}, {"key", t.Key}} {
		if line[1] != "" {
			fmt.Fprintf(&s, "%-13s  %s\n", line[0], printable(line[1]))
		}
	}
	s.WriteString("\nhistory\n")
	for _, e := range t.History {
		fmt.Fprintf(&s, "%s  attempt %d  %s\n", e.At.Local().Format(time.DateTime), e.Attempt, e.What)
		if e.Reason != "" {
			fmt.Fprintln(&s, wrap("    ", printable(e.Reason)))
		}
	}
	fmt.Fprintf(&s, "\npayload, %d bytes\n", len(t.Payload))
	shown := t.Payload[:min(len(t.Payload), shownPayload)]
	if utf8.Valid(t.Payload) && !bytes.ContainsFunc(t.Payload, func(r rune) bool { return !unicode.IsPrint(r) && !unicode.IsSpace(r) }) {
		fmt.Fprintf(&s, "%s\n", bytes.ToValidUTF8(shown, nil)) // without half a character at the end
	} else {
		s.WriteString(hex.Dump(shown))
	}
	if len(t.Payload) > shownPayload {
		s.WriteString("… the rest is in --json, as base64\n")
	}
	_, err := io.WriteString(w, s.String()+"\n")
	return err
}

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
	"github.com/msgpath/msgpath/internal/text/escape"
	"github.com/msgpath/msgpath/message"
)

const (
	maxShownPayloadBytes = 512 // limits the payload in text output
	pageSize             = 100 // messages per read or per transaction
	terminalColumns      = 80  // width at which text is wrapped
)

// A stuckMessage is a message that was attempted and is not completed, in the form that is printed.
type stuckMessage struct {
	ID           int64     `json:"id"`
	Consumer     string    `json:"consumer"`
	Queue        string    `json:"queue"` // "in" or "out"
	Topic        string    `json:"topic"`
	ContentTopic string    `json:"content_topic"`
	Tenant       string    `json:"tenant"`
	Key          string    `json:"key"`
	Attempts     int       `json:"attempts"`
	Due          time.Time `json:"due,omitzero"` // time of the next attempt; zero if none follows (the message is dead)
	History      []event   `json:"history"`
	Payload      []byte    `json:"payload"`
}

// event is the JSON form of a delivery.Event.
type event struct {
	At      time.Time `json:"at"`
	Attempt int       `json:"attempt"`
	What    string    `json:"what"`
	Reason  string    `json:"reason"`
}

func newStuckMessage(q delivery.Queue, s delivery.Stuck) stuckMessage {
	stuck := stuckMessage{
		ID: s.ID, Consumer: q.Consumer, Queue: direction(q), Topic: s.Topic, Tenant: s.Tenant,
		Key: s.Identity.String(), Attempts: s.Attempts, Due: s.Due,
	}
	for _, e := range s.History {
		stuck.History = append(stuck.History, event(e))
	}
	m, err := message.Copying.Decode(s.Data) //msgpath:uncounted for an operator, in no node
	if err == nil {
		stuck.ContentTopic, stuck.Payload = m.GetContentTopic(), m.GetPayload()
	}
	return stuck
}

// findStuck searches all queues for the stuck message with this id. The result has ID 0 if the message is completed,
// waits for its first attempt, or does not exist.
func (q *Queues) findStuck(ctx context.Context, id int64) (stuckMessage, error) {
	for _, s := range q.statuses {
		for _, dead := range []bool{true, false} {
			found, err := q.Stuck(ctx, s.ID, dead, id-1, 1)
			if err != nil {
				return stuckMessage{}, err
			}
			if len(found) > 0 && found[0].ID == id {
				return newStuckMessage(s.Queue, found[0]), nil
			}
		}
	}
	return stuckMessage{}, nil
}

// deadMessages yields the dead messages of a queue.
func (q *Queues) deadMessages(ctx context.Context, queue delivery.Queue) iter.Seq2[stuckMessage, error] {
	return func(yield func(stuckMessage, error) bool) {
		for afterID, more := int64(0), true; more; {
			page, err := q.Stuck(ctx, queue.ID, true, afterID, pageSize)
			if err != nil {
				yield(stuckMessage{}, err)
				return
			}
			for _, s := range page {
				if !yield(newStuckMessage(queue, s), nil) {
					return
				}
				afterID = s.ID
			}
			more = len(page) == pageSize
		}
	}
}

// queueName returns the name of a queue, such as "billing in".
func queueName(q delivery.Queue) string { return printable(q.Consumer) + " " + direction(q) }

func direction(q delivery.Queue) string {
	if q.Outgoing {
		return "out"
	}
	return "in"
}

// lastReason returns why the last attempt failed.
func (m stuckMessage) lastReason() string {
	for _, e := range slices.Backward(m.History) {
		if e.Attempt != 0 { // an operator's actions have Attempt 0
			return printable(cmp.Or(e.Reason, e.What))
		}
	}
	return "the reason is not known"
}

var lineBreaksToSpaces = strings.NewReplacer("\n", " ", "\r", " ", "\t", " ")

// printable is like escape.Line, but turns line breaks and tabs, which error texts may contain, into spaces.
func printable(s string) string { return escape.Line(lineBreaksToSpaces.Replace(s)) }

// wrap returns s in lines that fit a terminal and begin with indent.
func wrap(indent, s string) string {
	lines := strings.Split(text.WrapSoft(s, terminalColumns-len(indent)), "\n")
	for i := range lines {
		lines[i] = indent + strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "\n")
}

func (m stuckMessage) writeJSON(w io.Writer) error {
	return json.NewEncoder(w).Encode(m) //msgpath:uncounted for an operator, in no node
}

// writeText prints everything about a message.
func (m stuckMessage) writeText(w io.Writer) error {
	state := "dead"
	if !m.Due.IsZero() {
		state = "due at " + m.Due.Local().Format(time.DateTime)
	}
	var s strings.Builder
	fmt.Fprintf(&s, "message %d, %s %s: %s after attempt %d\n\n", m.ID, printable(m.Consumer), m.Queue, state, m.Attempts)
	for _, line := range [][2]string{{"topic", m.Topic}, {"content topic", m.ContentTopic}, {"tenant", m.Tenant}, {"key", m.Key}} {
		if line[1] != "" {
			fmt.Fprintf(&s, "%-13s  %s\n", line[0], printable(line[1]))
		}
	}
	s.WriteString("\nhistory\n")
	for _, e := range m.History {
		fmt.Fprintf(&s, "%s  attempt %d  %s\n", e.At.Local().Format(time.DateTime), e.Attempt, e.What)
		if e.Reason != "" {
			fmt.Fprintln(&s, wrap("    ", printable(e.Reason)))
		}
	}
	fmt.Fprintf(&s, "\npayload, %d bytes\n", len(m.Payload))
	shown := m.Payload[:min(len(m.Payload), maxShownPayloadBytes)]
	if utf8.Valid(m.Payload) && !bytes.ContainsFunc(m.Payload, func(r rune) bool { return !unicode.IsPrint(r) && !unicode.IsSpace(r) }) {
		fmt.Fprintf(&s, "%s\n", bytes.ToValidUTF8(shown, nil)) // drops a character that the limit has cut in half
	} else {
		s.WriteString(hex.Dump(shown))
	}
	if len(m.Payload) > maxShownPayloadBytes {
		s.WriteString("… the rest is in --json, as base64\n")
	}
	_, err := io.WriteString(w, s.String()+"\n")
	return err
}

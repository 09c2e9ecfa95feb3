package trees

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A script steps one Router by lines of text. An id that begins with "u" is on the topic u, any other on t.
type script struct {
	*Router
	now time.Duration
}

func (s *script) step(t *testing.T, line string) string {
	f := append(strings.Fields(line), "", "", "")
	id, peer := f[1], Peer(strings.TrimPrefix(f[2], "self"))
	label, _ := strconv.Atoi(f[3])
	c := Copy{ID: id, Topic: "t", From: peer, Label: Label(label)}
	if id[0] == 'u' {
		c.Topic = "u"
	}
	var out []Control
	var words []string
	switch f[0] {
	case "arrives": // ID PEER LABEL
		s.Arrived(s.now, c)
	case "valid": // ID
		_, out = s.Accepted(s.now, id)
	case "first": // arrives, and is valid
		s.Arrived(s.now, c)
		_, out = s.Accepted(s.now, id)
	case "duplicate":
		out = s.Duplicate(s.now, c)
	case "forward": // ID PEER
		if s.Withhold(s.now, id, peer) {
			return "withheld"
		}
		return "sent"
	case "have":
		if !s.Announced(s.now, peer, id) {
			return "not taken"
		}
	case "want":
		s.Asked(peer, id)
	case "close":
		s.Closed(peer, id)
	case "remove": // PEER
		s.Remove(Peer(f[1]))
	case "wait": // DURATION
		d, err := time.ParseDuration(f[1])
		if err != nil {
			t.Fatal(err)
		}
		for end := s.now + d; s.now < end; {
			if s.now += TickTime; s.Busy() {
				out = append(out, s.Tick(s.now)...)
			}
		}
	default:
		t.Fatalf("unknown step %q", line)
	}
	for _, c := range out {
		words = append(words, fmt.Sprint([...]string{"have", "want", "close"}[c.Kind], " ", c.To, " ", strings.Join(c.IDs, ",")))
	}
	return strings.Join(words, "; ")
}

// Each line of a trace is a step, and after "->" all that the Router answers.
var traces = map[string]string{
	"a duplicate closes its link": `
		first m1 A 7
		duplicate m1 B 7 -> close B m1
		duplicate m1 A 7`,
	"only a valid message closes a link": `
		arrives m1 A 7
		duplicate m1 B 7
		close m1 C
		valid m1 -> close B m1
		forward m1 C -> sent`,
	"an invalid message takes no parent's place": `
		first m1 A 7
		arrives m2 B 7
		duplicate m1 A 7
		duplicate m1 B 7 -> close B m1`,
	"copies with another label or none close nothing": `
		first m1 A 7
		duplicate m1 B 8
		duplicate m1 C 0
		first m2 A 0
		duplicate m2 B 0
		duplicate m2 C 7
		close m2 D
		forward m2 D -> sent`,
	"messages that overtake each other leave a link open": `
		first m1 A 7
		duplicate m1 B 7 -> close B m1
		first m2 B 7
		duplicate m2 A 7`,
	"a faster new link becomes the parent": `
		first m1 A 7
		first m2 B 7
		duplicate m2 A 7 -> close A m2`,
	"so does one that has stayed open": `
		first m1 A 7
		duplicate m1 B 7 -> close B m1
		wait 2s
		first m2 B 7
		duplicate m2 A 7 -> close A m2`,
	"a link is closed for one label, topic and peer": `
		first m1 A 7
		close m1 B
		first m2 A 7
		first m3 A 8
		first u1 A 7
		forward m2 B -> withheld
		forward m2 C -> sent
		forward m3 B -> sent
		forward u1 B -> sent
		wait 1s -> have B m2
		want m2 B
		first m4 A 7
		forward m4 B -> sent`,
	"own messages are always sent": `
		first m1 self 7
		duplicate m1 A 7 -> close A m1
		close m1 B
		first m2 self 7
		forward m2 B -> sent`,
	"links take turns, and a peer is not told what it has announced": `
		first m1 A 7
		first u1 A 7
		close m1 B
		close u1 B
		close m1 C
		close m1 D
		forward m1 B -> withheld
		forward u1 B -> withheld
		forward m1 C -> withheld
		forward m1 D -> withheld
		wait 50ms -> have B m1; have B u1
		have m1 C
		wait 50ms -> have D m1
		wait 1s`,
	"the parent gets time": `
		have m1 B
		first m1 A 7
		wait 1s`,
	"an answer replaces the parent": `
		first m1 A 7
		duplicate m1 B 7 -> close B m1
		have m2 B
		have m2 C
		wait 100ms -> want B m2
		first m2 B 7
		duplicate m2 A 7 -> close A m2
		wait 1s`,
	"but not on a link that was closed after the request": `
		first m1 A 7
		have m2 B
		wait 100ms -> want B m2
		duplicate m1 B 7 -> close B m1
		first m2 B 7
		duplicate m2 A 7`,
	"after one announcer has withheld, all are asked": `
		have m1 A
		have m1 B
		have m1 B
		have m1 C
		wait 450ms -> want A m1
		wait 50ms -> want B m1; want C m1
		have m1 D
		wait 5s -> want D m1`,
	"a message that is known and forgotten is asked for once": `
		have m1 A
		have m1 B
		wait 100ms -> want A m1
		duplicate m1 A 7
		wait 1s`,
	"a peer that returns has open links": `
		first m1 A 7
		close m1 B
		forward m1 B -> withheld
		remove B
		wait 1s
		forward m1 B -> sent`,
	"a route lasts while it is used": `
		first m1 A 7
		close m1 B
		wait 9m
		first m2 A 7
		wait 9m
		first m3 A 7
		forward m3 B -> withheld
		wait 11m -> have B m3
		first m4 A 7
		forward m4 B -> sent`,
}

func TestTraces(t *testing.T) {
	for name, trace := range traces {
		t.Run(name, func(t *testing.T) {
			s := script{Router: New()}
			for line := range strings.Lines(strings.TrimSpace(trace)) {
				step, want, _ := strings.Cut(line, "->")
				if got := s.step(t, step); got != strings.TrimSpace(want) {
					t.Fatalf("%s: got %q", strings.TrimSpace(line), got)
				}
			}
		})
	}
}

// TestBounds overfills each table. The Router then leaves the work to gossipsub, and recovers.
func TestBounds(t *testing.T) {
	r := New()
	accept := func(now time.Duration, id string, label Label) Label {
		r.Arrived(now, Copy{ID: id, From: "A", Label: label})
		label, _ = r.Accepted(now, id)
		return label
	}
	withheld, labelled, taken := 0, 0, 0
	for i := range maxMessages + 10 {
		id := strconv.Itoa(i)
		if accept(0, id, Label(1+i%(2*maxRoutes))) != 0 {
			labelled++
		}
		if r.Closed("B", id); r.Withhold(0, id, "B") {
			withheld++
		}
		if r.Announced(0, "C", "unknown "+id) {
			taken++
		}
	}
	if len(r.messages) != maxMessages || len(r.routes) != maxRoutes || len(r.links["B"].closed) != maxRoutes ||
		labelled != maxMessages/2+10 || withheld != maxPending || taken != maxWanted {
		t.Errorf("%d messages, %d routes; %d labelled, %d withheld, %d wanted", len(r.messages), len(r.routes), labelled, withheld, taken)
	}
	r.Arrived(0, Copy{ID: "slow", From: "A", Label: 1})
	for i := range 100 {
		p := Peer(strconv.Itoa(i))
		r.Duplicate(0, Copy{ID: "slow", From: p, Label: 1})
		if got := r.Announced(0, p, "unknown 0"); got != (i < maxAnnouncers-1) {
			t.Errorf("announcer %d: taken is %v", i, got)
		}
	}
	if _, out := r.Accepted(0, "slow"); len(out) != maxEarly {
		t.Errorf("%d duplicates were remembered", len(out))
	}

	r.Tick(time.Second)
	if r.Announced(time.Second, "C", strings.Repeat("x", maxID+1)) {
		t.Error("an overlong id is kept")
	}
	if label := accept(time.Hour, "later", 1<<40); label == 0 || r.Busy() || len(r.messages)+len(r.routes) != 2 || len(r.links)+len(r.wanted) > 0 {
		t.Errorf("an hour later: label %d, %d messages, %d routes, %d links, %d wanted", label, len(r.messages), len(r.routes), len(r.links), len(r.wanted))
	}
}

package trees

import (
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"weak"
)

// maxDelay is the value that a relay passes to New by default.
const maxDelay = 5 * time.Second

// A script drives one Router with text commands. Messages are on topic "t", or on "u" if their id begins with "u".
type script struct {
	*Router
	now time.Duration
}

// wait advances the clock by d, and calls Tick whenever it is due.
func (s *script) wait(d time.Duration) (out []Control) {
	end := s.now + d
	for s.NextTick() <= end {
		s.now = max(s.now, s.NextTick())
		out = append(out, s.Tick(s.now)...)
	}
	s.now = end
	return out
}

// step runs one command, and returns the Router's output as text. The comments below give the arguments.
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
	case "first": // ID PEER LABEL: "arrives" and then "valid"
		s.Arrived(s.now, c)
		_, out = s.Accepted(s.now, id)
	case "duplicate":
		out = s.Duplicate(s.now, c)
	case "forward": // ID PEER
		if s.Withhold(s.now, id, peer) {
			return "withheld"
		}
		words, out = []string{"sent"}, s.Piggyback(s.now, peer)
	case "have":
		if !s.ReceivedHave(s.now, peer, id) {
			return "not taken"
		}
	case "want":
		s.ReceivedWant(peer, id)
	case "close":
		s.ReceivedClose(peer, id)
	case "begins", "ends": // PEER: reading a message from PEER begins or ends
		s.Reading(s.now, Peer(f[1]), f[0] == "begins")
	case "remove": // PEER
		s.Remove(Peer(f[1]))
	case "wait": // DURATION
		d, err := time.ParseDuration(f[1])
		if err != nil {
			t.Fatal(err)
		}
		out = s.wait(d)
	default:
		t.Fatalf("unknown step %q", line)
	}
	for _, c := range out {
		words = append(words, fmt.Sprint([...]string{"have", "want", "close"}[c.Kind], " ", c.To, " ", strings.Join(c.IDs, ",")))
	}
	return strings.Join(words, "; ")
}

// Each line of a trace is a command for script.step. The expected output, if any, follows "->".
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
	"one link is early, and a peer is not told what it has announced": `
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
		wait 300ms
		wait 50ms -> have D m1
		wait 1s`,
	"a batch that has waited goes along with a copy": `
		first m1 A 7
		first m2 A 8
		close m1 B
		close m1 C
		forward m1 B -> withheld
		forward m1 C -> withheld
		wait 150ms -> have B m1
		forward m2 C -> sent
		wait 50ms
		forward m2 C -> sent; have C m1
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
		wait 50ms -> want A m1; want B m1; want C m1
		have m1 D
		wait 100ms -> want D m1`,
	"while nothing arrives, every announcer is asked for all": `
		have m1 A
		have m2 A
		have m3 A
		have m4 A
		have m5 A
		have m5 B
		wait 450ms -> want A m1
		wait 50ms -> want A m1,m2,m3,m4,m5; want B m5`,
	"while a message is arriving and for as long again, each announcer is asked for one": `
		begins A
		have m1 B
		have m1 C
		have m2 B
		have m2 C
		wait 1s -> want B m1; want C m1
		ends A
		wait 950ms
		wait 50ms -> want B m1,m2; want C m2`,
	"messages that arrive quickly put off no request": `
		have m1 B
		have m2 B
		wait 450ms -> want B m1
		begins A
		wait 20ms
		ends A
		wait 30ms -> want B m1,m2`,
	"nor does one that was never finished": `
		begins A
		wait 5s
		have m1 B
		have m2 B
		wait 500ms -> want B m1; want B m1,m2`,
	"a peer that answers slowly is not asked while messages keep arriving": `
		have m1 B
		wait 1s -> want B m1; want B m1
		first m1 B 7
		wait 1s
		have m2 B
		have m3 B
		have m4 B
		wait 400ms
		first m2 A 7
		wait 400ms
		first m3 A 7
		wait 450ms
		wait 50ms -> want B m4`,
	"the rest of a backlog does not replace the peer that has overtaken it": `
		first m1 A 7
		have m2 B
		wait 100ms -> want B m2
		have m3 B
		first m2 B 7
		first m3 A 7
		duplicate m2 A 7 -> close A m2`,
	"a sole announcer is asked twice": `
		have m1 A
		have m2 A
		wait 450ms -> want A m1
		have m2 A
		wait 5s -> want A m1,m2`,
	"a message that is known and forgotten is asked for once": `
		have m1 A
		have m1 B
		wait 100ms -> want A m1
		duplicate m1 A 7
		wait 1s`,
	"an idle node also forgets a message that it has refused": `
		arrives m1 A 7
		have m1 B
		wait 11s
		have m1 B
		wait 100ms -> want B m1`,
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
			s := script{Router: New(maxDelay)}
			for line := range strings.Lines(strings.TrimSpace(trace)) {
				step, want, _ := strings.Cut(line, "->")
				if got := s.step(t, step); got != strings.TrimSpace(want) {
					t.Fatalf("%s: got %q", strings.TrimSpace(line), got)
				}
			}
		})
	}
}

// Each new publisher label takes an entry in the route table, so a peer that invents labels evicts idle routes. A busy
// publisher must keep its route, and a new publisher must still get one.
func TestInventedLabelsDoNotEvictBusyRoutes(t *testing.T) {
	s := script{Router: New(maxDelay)}
	expect := func(step, want string) {
		t.Helper()
		if got := s.step(t, step); got != want {
			t.Errorf("%s: got %q, want %q", step, got, want)
		}
	}
	for _, step := range []string{"first busy A 1", "close busy B", "first idle A 2", "close idle B"} {
		expect(step, "")
	}
	for i := range maxRoutes {
		expect(fmt.Sprintf("first fresh%d C %d", i, 10+i), "")
		expect(fmt.Sprintf("first busy%d A 1", i), "")
	}
	expect("forward busy0 B", "withheld")
	expect("first new A 3", "")
	expect("duplicate new B 3", "close B new")
	expect("close idle B", "")
	expect("duplicate idle B 2", "")
	expect("forward idle B", "sent")
}

// message.announcedBy can still point to a removed peer's link, which must not keep expired messages in memory.
func TestRemovedLinksKeepNothing(t *testing.T) {
	s := script{Router: New(maxDelay)}
	for _, step := range []string{"first old A 7", "close old B", "forward old B", "wait 10ms", "first new A 7", "have new B", "remove B", "wait 9995ms"} {
		s.step(t, step)
	}
	old := weak.Make(s.messages["old"])
	s.step(t, "first next A 7")
	if runtime.GC(); old.Value() != nil || s.messages["new"] == nil {
		t.Errorf("the expired message is %v and the next %v, want only the next", old.Value(), s.messages["new"])
	}
}

// FuzzRouter calls the Router's methods in any order, with two input bytes per call. Afterwards the Router must have
// announced each withheld copy that its peer still needs, requested each missing message, and have no Tick due.
func FuzzRouter(f *testing.F) {
	f.Add([]byte{0, 0x40, 1, 0, 2, 0x50, 3, 0x10, 5, 0x10, 6, 0x21, 8, 3, 4, 0x10, 7, 0x20, 8, 255})
	f.Fuzz(func(t *testing.T, steps []byte) {
		type dueControl struct {
			Kind
			to Peer // empty for a Want, which may go to any announcer
			id string
		}
		r := script{Router: New(maxDelay)}
		owed, peerHas := make(map[dueControl]bool), make(map[dueControl]bool)
		markSent := func(out []Control) {
			for _, c := range out {
				for _, id := range c.IDs {
					delete(owed, dueControl{c.Kind, c.To, id})
					delete(owed, dueControl{c.Kind, "", id})
				}
			}
		}
		for step := range slices.Chunk(steps[:len(steps)&^1], 2) {
			arg, now := step[1], r.now
			c := Copy{ID: strconv.Itoa(int(arg & 7)), Topic: simTopics[arg>>3&1], From: Peer('A' + rune(arg>>4&3)), Label: Label(arg >> 6)}
			have, want := dueControl{Have, c.From, c.ID}, dueControl{Want, "", c.ID}
			switch step[0] % 9 {
			case 0:
				r.Arrived(now, c)
				delete(owed, want)
			case 1:
				r.Accepted(now, c.ID)
			case 2:
				r.Duplicate(now, c)
				delete(owed, want)
			case 3:
				r.ReceivedClose(c.From, c.ID)
			case 4:
				r.ReceivedWant(c.From, c.ID)
			case 5:
				if r.Withhold(now, c.ID, c.From) {
					owed[have] = true
				} else {
					markSent(r.Piggyback(now, c.From))
				}
			case 6:
				peerHas[have] = true
				if known := r.wantByID[c.ID] != nil || r.messages[c.ID] != nil; r.ReceivedHave(now, c.From, c.ID) && !known {
					owed[want] = true
				}
			case 7:
				r.Remove(c.From)
				maps.DeleteFunc(owed, func(d dueControl, _ bool) bool { return d.to == c.From })
			case 8:
				markSent(r.wait(time.Duration(arg) * minTickInterval))
			}
		}
		markSent(r.wait(MaxRepairDelay))
		maps.DeleteFunc(owed, func(d dueControl, _ bool) bool { return peerHas[d] })
		if len(owed) > 0 || r.NextTick() != Never {
			t.Errorf("the Router owes %v, and is due at %v", owed, r.NextTick())
		}
	})
}

// The test overfills each of the Router's tables. The Router must fall back to plain gossipsub, and later recover.
func TestRouterFallsBackWhenTablesAreFull(t *testing.T) {
	r := New(maxDelay)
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
		if l := r.links["B"]; l != nil && l.closedByPeer.has(r.messages[id].route) {
			t.Fatalf("the new route of message %d has the mark of a forgotten one", i)
		}
		if r.ReceivedClose("B", id); r.Withhold(0, id, "B") {
			withheld++
		}
		if r.ReceivedHave(0, "C", "unknown "+id) {
			taken++
		}
	}
	if len(r.messages) != maxMessages || len(r.routes) != maxRoutes || slices.Min(r.links["B"].closedByPeer[:]) != math.MaxUint64 ||
		labelled != maxMessages+10 || withheld != maxPendingIDs || taken != maxWanted {
		t.Errorf("%d messages, %d routes; %d labelled, %d withheld, %d wanted", len(r.messages), len(r.routes), labelled, withheld, taken)
	}
	r.Arrived(0, Copy{ID: "slow", From: "A", Label: 1})
	for i := range 100 {
		p := Peer(strconv.Itoa(i))
		r.Duplicate(0, Copy{ID: "slow", From: p, Label: 1})
		if got := r.ReceivedHave(0, p, "unknown 0"); got != (i < maxAnnouncers-1) {
			t.Errorf("announcer %d: taken is %v", i, got)
		}
	}
	if _, out := r.Accepted(0, "slow"); len(out) != maxEarlyDuplicates {
		t.Errorf("%d duplicates were remembered", len(out))
	}

	r.Tick(time.Second)
	if r.ReceivedHave(time.Second, "C", strings.Repeat("x", maxIDBytes+1)) {
		t.Error("an overlong id is kept")
	}
	if label := accept(time.Hour, "later", 1<<40); label == 0 || r.NextTick() != Never || len(r.messages)+len(r.routes) != 2 || len(r.links)+len(r.wantByID) > 0 {
		t.Errorf("an hour later: label %d, %d messages, %d routes, %d links, %d wanted", label, len(r.messages), len(r.routes), len(r.links), len(r.wantByID))
	}
}

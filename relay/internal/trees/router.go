package trees

import (
	"container/list"
	"maps"
	"slices"
	"time"
)

// Bounds of the tables.
const (
	maxMessages   = 1 << 16
	maxRoutes     = 1 << 12
	maxWanted     = 1 << 14
	maxPending    = 1 << 12 // ids to announce to one peer
	maxAnnouncers = 8       // of one wanted message
	maxEarly      = 16      // duplicates of one message during its validation
	maxID         = 64      // bytes

	messageTime = 10 * time.Second
	routeTime   = 10 * time.Minute
	sweepTime   = time.Minute
)

// closeTime is how long copies may still come on a link that this node has closed.
const closeTime = time.Second

// A Peer is a neighbour that routes by trees. The empty Peer is this node.
type Peer string

// A Label names the messages of one publisher on one topic. The zero Label is none.
type Label uint64

// A Copy is a message as it came from one peer.
type Copy struct {
	ID, Topic string
	From      Peer
	Label     Label
}

// A Kind is what a Control says of its messages.
type Kind uint8

const (
	Have  Kind = iota // this node has them
	Want              // send them, and open the link for their labels
	Close             // they were duplicates: close the link for their labels
)

// A Control is what the caller must send to a peer. The Controls for one peer must keep their order.
type Control struct {
	Kind  Kind
	To    Peer
	Topic string // with Have
	IDs   []string
}

// A Router has the routes of one node. Its methods that take the time want one that never decreases, from any
// origin. It is not safe for concurrent use.
type Router struct {
	messages map[string]*message
	arrivals []*message // oldest first
	routes   map[routeKey]*route
	byUse    list.List // of *route, the longest unused first
	spare    []int     // numbers of forgotten routes
	swept    time.Duration
	links    map[Peer]*link

	announcing []*link       // those with pending ids, the longest waiting first
	quiet      time.Duration // until when only those that are overdue get a frame of their own
	wanted     map[string]*want
	wants      []*want // oldest first, with some that are no longer wanted
	ticked     time.Duration

	paces        map[Peer]pace          // of the peers that were asked lately
	reading      map[Peer]time.Duration // when the message began that is arriving from a peer
	flowingUntil time.Duration          // until when copies seem to be queued for this node: see congested
	maxDelay     time.Duration          // longest time from an announcement to the request
}

// A message is one that has arrived lately.
type message struct {
	Copy   // the first
	at     time.Duration
	asked  bool   // the first copy is an answer, and its link was not closed again since the request
	queued bool   // the first copy came after an announcement, and is no answer
	early  []Peer // have sent duplicates during validation
	route  *route // nil: the message is not known to be valid, or has no label

	holders [4]*link // the first peers that have announced it, and need no announcement
}

type routeKey struct {
	topic string
	label Label
}

// A route is this node's place in one tree.
type route struct {
	key    routeKey
	number int  // below maxRoutes; another route gets it when this one is forgotten
	parent Peer // its link is open, and is never closed
	used   time.Duration
	place  *list.Element // in byUse; nil: the route is forgotten, and only messages still refer to it
}

// known reports whether there is such a route in the table.
func (of *route) known() bool { return of != nil && of.place != nil }

// A routeSet has a bit for each number of a route. It is read for every copy, where a map would miss the cache.
type routeSet [maxRoutes / 64]uint64

func (s *routeSet) has(of *route) bool { return of.known() && s[of.number/64]&(1<<(of.number%64)) != 0 }
func (s *routeSet) add(of *route)      { s[of.number/64] |= 1 << (of.number % 64) }
func (s *routeSet) remove(of *route)   { s[of.number/64] &^= 1 << (of.number % 64) }

// A link is the state of both directions to a peer.
type link struct {
	peer    Peer
	pending []*message    // to be announced
	since   time.Duration // of the oldest of them

	told   map[*route]time.Duration // when this node last closed the peer's direction
	closed routeSet                 // by the peer: this node only announces
}

// New returns a Router whose links are all open. On a congested link it puts off a request for at most maxDelay,
// during which its peers must keep the message.
func New(maxDelay time.Duration) *Router {
	return &Router{
		messages: make(map[string]*message), routes: make(map[routeKey]*route),
		links: make(map[Peer]*link), wanted: make(map[string]*want),
		paces: make(map[Peer]pace), reading: make(map[Peer]time.Duration),
		maxDelay: max(maxDelay, retryTime),
	}
}

func (r *Router) linkTo(p Peer) *link {
	l := r.links[p]
	if l == nil {
		l = &link{peer: p, told: make(map[*route]time.Duration)}
		r.links[p] = l
	}
	return l
}

// Remove forgets a peer that has left. Its links are open when it returns.
func (r *Router) Remove(p Peer) {
	if l := r.links[p]; l != nil {
		l.pending, l.told = nil, nil // messages that it has announced still refer to it
	}
	delete(r.links, p)
	delete(r.paces, p)
	delete(r.reading, p)
	r.announcing = slices.DeleteFunc(r.announcing, func(l *link) bool { return l.peer == p })
}

// Arrived notes the first copy of a message, or a message that this node publishes, before its validation.
func (r *Router) Arrived(now time.Duration, c Copy) {
	r.expire(now)
	m := &message{Copy: c, at: now}
	if w := r.wanted[c.ID]; w != nil {
		told, closed := r.toldAt(c.From, r.routes[routeKey{c.Topic, c.Label}])
		m.asked = w.asked == c.From && (!closed || told < w.askedAt)
		m.queued = w.asked != c.From && !r.outstanding(now, r.paces[c.From])
		delete(r.wanted, c.ID)
		r.noteFlow(now, c.From)
	}
	r.noteAnswer(now, c)
	r.messages[c.ID], r.arrivals = m, append(r.arrivals, m)
}

// Accepted notes that a message is valid. It returns the label with which the message is forwarded.
func (r *Router) Accepted(now time.Duration, id string) (label Label, out []Control) {
	m := r.messages[id]
	if m == nil || m.Label == 0 {
		return 0, nil
	}
	m.route = r.use(now, routeKey{m.Topic, m.Label})
	// A link that was just closed may still win a race. As the parent it would have the open links closed too.
	// Nor does the rest of a backlog make a parent: that link may be closed, or the one that overtook it stay open.
	if m.route.parent != m.From && (!m.queued || m.route.parent == "") {
		if told, closed := r.toldAt(m.From, m.route); !closed || m.asked || now-told > closeTime {
			m.route.parent = m.From
		}
	}
	for _, p := range m.early {
		out = append(out, r.close(now, m, p)...)
	}
	m.early = nil
	return m.Label, out
}

// use returns a route, which it makes if necessary. In a full table the longest unused one gives way. If new ones
// were refused, a peer could keep all later publishers from their trees with a few fresh labels a second.
func (r *Router) use(now time.Duration, key routeKey) *route {
	of := r.routes[key]
	if of == nil {
		if len(r.routes) >= maxRoutes {
			r.forget(r.longestUnused())
		}
		of = &route{key: key, number: len(r.routes)}
		if last := len(r.spare) - 1; last >= 0 {
			of.number, r.spare = r.spare[last], r.spare[:last]
		}
		r.routes[key], of.place = of, r.byUse.PushBack(of)
	}
	of.used = now
	r.byUse.MoveToBack(of.place)
	return of
}

func (r *Router) longestUnused() *route { return r.byUse.Front().Value.(*route) }

func (r *Router) forget(of *route) {
	delete(r.routes, of.key)
	r.byUse.Remove(of.place)
	of.place, r.spare = nil, append(r.spare, of.number)
	for _, l := range r.links {
		l.closed.remove(of)
		delete(l.told, of)
	}
}

func (r *Router) toldAt(p Peer, of *route) (at time.Duration, ok bool) {
	if l := r.links[p]; l != nil {
		at, ok = l.told[of]
	}
	return at, ok
}

// Duplicate notes a further copy of a message.
func (r *Router) Duplicate(now time.Duration, c Copy) []Control {
	r.noteFlow(now, c.From)
	r.noteAnswer(now, c)
	delete(r.wanted, c.ID)
	m := r.messages[c.ID]
	switch {
	case m == nil || c.Label == 0 || c.Label != m.Label: // it says nothing about the tree of the first copy
	case m.route != nil:
		return r.close(now, m, c.From)
	case len(m.early) < maxEarly:
		m.early = append(m.early, c.From)
	}
	return nil
}

// close closes the link on which a duplicate of a valid message has come, unless it is the parent's.
func (r *Router) close(now time.Duration, m *message, from Peer) []Control {
	if from == m.route.parent || !m.route.known() {
		return nil
	}
	r.linkTo(from).told[m.route] = now
	return []Control{{Kind: Close, To: from, IDs: []string{m.ID}}}
}

// Closed notes a peer's Close.
func (r *Router) Closed(by Peer, id string) {
	if m := r.messages[id]; m != nil && m.route.known() {
		r.linkTo(by).closed.add(m.route)
	}
}

// Asked notes a peer's Want. The caller answers it.
func (r *Router) Asked(by Peer, id string) {
	if m, l := r.messages[id], r.links[by]; m != nil && m.route.known() && l != nil {
		l.closed.remove(m.route)
	}
}

// expire makes room for one message, and forgets old messages and routes.
func (r *Router) expire(now time.Duration) {
	for len(r.arrivals) >= maxMessages || len(r.arrivals) > 0 && now-r.arrivals[0].at > messageTime {
		m := r.arrivals[0]
		r.arrivals[0], r.arrivals = nil, r.arrivals[1:]
		if r.messages[m.ID] == m { // else it was refused, and published later
			delete(r.messages, m.ID)
		}
	}
	if now-r.swept < sweepTime {
		return
	}
	r.swept = now
	for len(r.routes) > 0 && now-r.longestUnused().used > routeTime {
		r.forget(r.longestUnused())
	}
	maps.DeleteFunc(r.paces, func(_ Peer, p pace) bool { return now > max(p.askedAt+slowTime, p.slowUntil) })
	maps.DeleteFunc(r.reading, func(_ Peer, began time.Duration) bool { return now-began > r.maxDelay })
	maps.DeleteFunc(r.links, func(_ Peer, l *link) bool {
		maps.DeleteFunc(l.told, func(_ *route, at time.Duration) bool { return now-at > sweepTime })
		return l.closed == routeSet{} && len(l.told)+len(l.pending) == 0
	})
}

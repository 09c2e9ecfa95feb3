package trees

import (
	"container/list"
	"maps"
	"slices"
	"time"
)

// Bounds of the tables.
const (
	maxMessages        = 1 << 16
	maxRoutes          = 1 << 12
	maxWanted          = 1 << 14
	maxPending         = 1 << 12 // ids to announce to one peer
	maxAnnouncers      = 8       // per wanted message
	maxEarlyDuplicates = 16      // per message, during its validation
	maxIDBytes         = 64

	messageTTL    = 10 * time.Second
	routeTTL      = 10 * time.Minute
	sweepInterval = time.Minute
)

// closeGracePeriod is how long copies may still arrive on a link that this node has closed.
const closeGracePeriod = time.Second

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

// A Router has the routes of one node. The argument now of its methods may have any origin, but must never
// decrease. A Router is not safe for concurrent use.
type Router struct {
	messages    map[string]*message
	arrivals    []*message // oldest first
	routes      map[routeKey]*route
	byUse       list.List // holds each *route, the least recently used first
	freeNumbers []int     // route.number of forgotten routes, for reuse
	sweptAt     time.Duration
	links       map[Peer]*link

	announcing []*link       // the links with pending ids, the longest waiting first
	quietUntil time.Duration // until then, only overdue links get a frame for their announcements
	wanted     map[string]*want
	wants      []*want // oldest first, with some that are no longer wanted
	tickedAt   time.Duration

	paces          map[Peer]pace          // for the peers that were asked lately
	readingSince   map[Peer]time.Duration // when the message that is arriving from a peer began
	congestedUntil time.Duration          // until when copies seem to be queued for this node: see congested
	maxDelay       time.Duration          // longest time from an announcement to the request
}

// A message is the Router's record of a message that has arrived lately.
type message struct {
	Copy             // the first copy
	arrivedAt        time.Duration
	isAnswer         bool   // the first copy answers a request, and its link was not closed again since the request
	isBacklog        bool   // the first copy came after an announcement, but answers no request
	earlyDuplicators []Peer // the peers that sent duplicates during validation
	route            *route // nil if the message is not known to be valid, or has no label

	holders [4]*link // the first peers that have announced the message, and so need no announcement
}

type routeKey struct {
	topic string
	label Label
}

// A route is this node's place in one tree.
type route struct {
	key     routeKey
	number  int  // below maxRoutes; another route gets it when this one is forgotten
	parent  Peer // the link from the parent is open, and this node never closes it
	usedAt  time.Duration
	element *list.Element // in Router.byUse; nil once the route is forgotten and only messages refer to it
}

// isInTable reports whether rt is not nil and has not been forgotten.
func (rt *route) isInTable() bool { return rt != nil && rt.element != nil }

// A routeSet has a bit for each route.number. It is read for every copy, where a map would miss the CPU cache.
type routeSet [maxRoutes / 64]uint64

func (s *routeSet) has(rt *route) bool {
	return rt.isInTable() && s[rt.number/64]&(1<<(rt.number%64)) != 0
}
func (s *routeSet) add(rt *route)    { s[rt.number/64] |= 1 << (rt.number % 64) }
func (s *routeSet) remove(rt *route) { s[rt.number/64] &^= 1 << (rt.number % 64) }

// A link is the state of both directions to a peer.
type link struct {
	peer         Peer
	pending      []*message    // to be announced
	pendingSince time.Duration // when the oldest pending message was withheld

	closeSentAt  map[*route]time.Duration // when this node last sent the peer a Close for each route
	closedByPeer routeSet                 // on these routes this node only announces messages
}

// New returns a Router whose links are all open. On a congested link it postpones a request for at most maxDelay,
// during which its peers must keep the message.
func New(maxDelay time.Duration) *Router {
	return &Router{
		messages: make(map[string]*message), routes: make(map[routeKey]*route),
		links: make(map[Peer]*link), wanted: make(map[string]*want),
		paces: make(map[Peer]pace), readingSince: make(map[Peer]time.Duration),
		maxDelay: max(maxDelay, retryDelay),
	}
}

func (r *Router) linkTo(p Peer) *link {
	l := r.links[p]
	if l == nil {
		l = &link{peer: p, closeSentAt: make(map[*route]time.Duration)}
		r.links[p] = l
	}
	return l
}

// Remove forgets a peer that has left. If the peer comes back, its links are open.
func (r *Router) Remove(p Peer) {
	if l := r.links[p]; l != nil {
		l.pending, l.closeSentAt = nil, nil // free these, because message.holders may still refer to l
	}
	delete(r.links, p)
	delete(r.paces, p)
	delete(r.readingSince, p)
	r.announcing = slices.DeleteFunc(r.announcing, func(l *link) bool { return l.peer == p })
}

// Arrived notes the first copy of a message, or a message that this node publishes, before its validation.
func (r *Router) Arrived(now time.Duration, c Copy) {
	r.expire(now)
	m := &message{Copy: c, arrivedAt: now}
	if w := r.wanted[c.ID]; w != nil {
		closedAt, closed := r.closeSentAt(c.From, r.routes[routeKey{c.Topic, c.Label}])
		m.isAnswer = w.firstAsked == c.From && (!closed || closedAt < w.askedAt)
		m.isBacklog = w.firstAsked != c.From && !r.isOutstanding(now, r.paces[c.From])
		delete(r.wanted, c.ID)
		r.noteLateCopy(now, c.From)
	}
	r.noteAnswer(now, c)
	r.messages[c.ID] = m
	r.arrivals = append(r.arrivals, m)
}

// Accepted notes that a message is valid. It returns the label with which the message is forwarded.
func (r *Router) Accepted(now time.Duration, id string) (label Label, out []Control) {
	m := r.messages[id]
	if m == nil || m.Label == 0 {
		return 0, nil
	}
	m.route = r.useRoute(now, routeKey{m.Topic, m.Label})
	// The sender of the first copy becomes the parent, with two exceptions. A copy that was already under way when its
	// link was closed may still come first, and with that link as the parent the open links would be closed too. And a
	// copy from a backlog does not replace a parent: its link may be closed, or the link that overtook it may stay open.
	if m.route.parent != m.From && (!m.isBacklog || m.route.parent == "") {
		closedAt, closed := r.closeSentAt(m.From, m.route)
		if !closed || m.isAnswer || now-closedAt > closeGracePeriod {
			m.route.parent = m.From
		}
	}
	for _, p := range m.earlyDuplicators {
		out = append(out, r.closeLink(now, m, p)...)
	}
	m.earlyDuplicators = nil
	return m.Label, out
}

// useRoute marks the route for key as used and returns it, creating it if necessary. In a full table it evicts the
// least recently used route. If new routes were refused instead, a peer could deny all later publishers their trees
// with a few fresh labels a second.
func (r *Router) useRoute(now time.Duration, key routeKey) *route {
	rt := r.routes[key]
	if rt == nil {
		if len(r.routes) >= maxRoutes {
			r.forgetRoute(r.longestUnused())
		}
		rt = &route{key: key, number: len(r.routes)}
		if last := len(r.freeNumbers) - 1; last >= 0 {
			rt.number, r.freeNumbers = r.freeNumbers[last], r.freeNumbers[:last]
		}
		r.routes[key] = rt
		rt.element = r.byUse.PushBack(rt)
	}
	rt.usedAt = now
	r.byUse.MoveToBack(rt.element)
	return rt
}

func (r *Router) longestUnused() *route { return r.byUse.Front().Value.(*route) }

func (r *Router) forgetRoute(rt *route) {
	delete(r.routes, rt.key)
	r.byUse.Remove(rt.element)
	rt.element = nil
	r.freeNumbers = append(r.freeNumbers, rt.number)
	for _, l := range r.links {
		l.closedByPeer.remove(rt)
		delete(l.closeSentAt, rt)
	}
}

func (r *Router) closeSentAt(p Peer, rt *route) (at time.Duration, ok bool) {
	if l := r.links[p]; l != nil {
		at, ok = l.closeSentAt[rt]
	}
	return at, ok
}

// Duplicate notes a further copy of a message.
func (r *Router) Duplicate(now time.Duration, c Copy) []Control {
	r.noteLateCopy(now, c.From)
	r.noteAnswer(now, c)
	delete(r.wanted, c.ID)
	m := r.messages[c.ID]
	switch {
	case m == nil || c.Label == 0 || c.Label != m.Label: // c says nothing about the tree of the first copy
	case m.route != nil:
		return r.closeLink(now, m, c.From)
	case len(m.earlyDuplicators) < maxEarlyDuplicates:
		m.earlyDuplicators = append(m.earlyDuplicators, c.From)
	}
	return nil
}

// closeLink closes the link on which a duplicate of a valid message has come, unless it is the parent's.
func (r *Router) closeLink(now time.Duration, m *message, from Peer) []Control {
	if from == m.route.parent || !m.route.isInTable() {
		return nil
	}
	r.linkTo(from).closeSentAt[m.route] = now
	return []Control{{Kind: Close, To: from, IDs: []string{m.ID}}}
}

// Closed notes that a peer has sent a Close for the message id.
func (r *Router) Closed(by Peer, id string) {
	if m := r.messages[id]; m != nil && m.route.isInTable() {
		r.linkTo(by).closedByPeer.add(m.route)
	}
}

// Asked notes that a peer has sent a Want for the message id, which reopens the link. The caller sends the message.
func (r *Router) Asked(by Peer, id string) {
	if m, l := r.messages[id], r.links[by]; m != nil && m.route.isInTable() && l != nil {
		l.closedByPeer.remove(m.route)
	}
}

// expire makes room for one message, and forgets old messages and routes.
func (r *Router) expire(now time.Duration) {
	for len(r.arrivals) >= maxMessages || len(r.arrivals) > 0 && now-r.arrivals[0].arrivedAt > messageTTL {
		m := r.arrivals[0]
		r.arrivals[0] = nil
		r.arrivals = r.arrivals[1:]
		if r.messages[m.ID] == m { // differs if m was refused and its id was published later
			delete(r.messages, m.ID)
		}
	}
	if now-r.sweptAt < sweepInterval {
		return
	}
	r.sweptAt = now
	for len(r.routes) > 0 && now-r.longestUnused().usedAt > routeTTL {
		r.forgetRoute(r.longestUnused())
	}
	maps.DeleteFunc(r.paces, func(_ Peer, p pace) bool { return now > max(p.askedAt+slowPeerDuration, p.slowUntil) })
	maps.DeleteFunc(r.readingSince, func(_ Peer, began time.Duration) bool { return now-began > r.maxDelay })
	maps.DeleteFunc(r.links, func(_ Peer, l *link) bool {
		maps.DeleteFunc(l.closeSentAt, func(_ *route, at time.Duration) bool { return now-at > sweepInterval })
		return l.closedByPeer == routeSet{} && len(l.closeSentAt)+len(l.pending) == 0
	})
}

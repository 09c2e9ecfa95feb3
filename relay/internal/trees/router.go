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
	maxPendingIDs      = 1 << 12 // ids to announce to one peer
	maxAnnouncers      = 8       // per wanted message
	maxEarlyDuplicates = 16      // duplicates of one message that arrive during its validation
	maxIDBytes         = 64

	messageTTL    = 10 * time.Second
	routeTTL      = 10 * time.Minute
	sweepInterval = time.Minute
)

// closeGracePeriod is how long after sending a Close this node expects copies that were already under way.
const closeGracePeriod = time.Second

// A Peer is a neighbour that uses this package's protocol. The empty Peer is this node.
type Peer string

// A Label identifies the messages of one publisher on one topic. The zero Label means that a message has no label.
type Label uint64

// A Copy is a message as it came from one peer.
type Copy struct {
	ID, Topic string
	From      Peer
	Label     Label
}

// A Kind is the type of a Control. In gossipsub's terms the kinds are IHAVE, IWANT and IDONTWANT.
type Kind uint8

const (
	Have  Kind = iota // this node has the messages
	Want              // the peer should send the messages, and resume forwarding those with the same labels
	Close             // the messages were duplicates: the peer should only announce those with the same labels
)

// A Control is a control message that the caller must send to a peer. The Controls for one peer must keep their order.
type Control struct {
	Kind  Kind
	To    Peer
	Topic string // set only for Have
	IDs   []string
}

// A Router holds the routing state of one node. Its methods take the current time as now, a duration since any fixed
// instant, which must never decrease. A Router is not safe for concurrent use.
type Router struct {
	messages         map[string]*message
	arrivals         []*message // oldest first
	routes           map[routeKey]*route
	routeLRU         list.List // holds each *route, the least recently used first
	freeRouteNumbers []int     // route.number of forgotten routes, for reuse
	sweptAt          time.Duration
	links            map[Peer]*link

	pendingLinks        []*link       // the links with pending ids, the longest waiting first
	nextEarlyAnnounceAt time.Duration // until then, Tick announces only ids that have waited for maxAnnounceDelay
	wantByID            map[string]*want
	wants               []*want // oldest first; may include some that were removed from wantByID
	tickedAt            time.Duration

	paces          map[Peer]pace          // limits the requests to each peer that was asked lately
	readingSince   map[Peer]time.Duration // for each peer, when the message that is being read began to arrive
	congestedUntil time.Duration          // see isCongested
	maxDelay       time.Duration          // how long the request for an announced message may be postponed
}

// A message is the Router's record of a message that has arrived lately.
type message struct {
	Copy                // the first copy
	arrivedAt           time.Duration
	isAnswer            bool   // the first copy answers a request, and its sender got no Close since the request
	isDelayed           bool   // the first copy came after an announcement, but answers no request
	earlyDuplicatesFrom []Peer // the peers that sent duplicates during validation
	route               *route // nil if the message is not known to be valid, or has no label

	announcedBy [4]*link // the first peers that have announced the message, and so need no announcement
}

type routeKey struct {
	topic string
	label Label
}

// A route is this node's state for one tree, which carries the messages with one topic and label.
type route struct {
	key     routeKey
	number  int  // the route's bit in a routeSet; reused when the route is forgotten
	parent  Peer // the peer that delivers the tree's messages first; the link from it is open and is never closed
	usedAt  time.Duration
	element *list.Element // in Router.routeLRU; nil once the route is forgotten and only messages refer to it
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

// A link is the Router's state for one peer. For each route, each direction of the link is either open or closed. An
// open direction carries messages, and a closed one only announces their ids.
type link struct {
	peer         Peer
	pending      []*message    // to be announced
	pendingSince time.Duration // when the oldest pending message was withheld

	closeSentAt  map[*route]time.Duration // when this node last sent the peer a Close for each route
	closedByPeer routeSet                 // on these routes this node only announces messages
}

// New returns a Router whose links are all open. While the node is congested, the Router postpones the request for an
// announced message by at most maxDelay. The peers must keep their messages for that long.
func New(maxDelay time.Duration) *Router {
	return &Router{
		messages: make(map[string]*message), routes: make(map[routeKey]*route),
		links: make(map[Peer]*link), wantByID: make(map[string]*want),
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
		l.pending, l.closeSentAt = nil, nil // free these, because message.announcedBy may still refer to l
	}
	delete(r.links, p)
	delete(r.paces, p)
	delete(r.readingSince, p)
	r.pendingLinks = slices.DeleteFunc(r.pendingLinks, func(l *link) bool { return l.peer == p })
}

// Arrived notes the first copy of a message, or a message that this node publishes, before its validation.
func (r *Router) Arrived(now time.Duration, c Copy) {
	r.expire(now)
	m := &message{Copy: c, arrivedAt: now}
	if w := r.wantByID[c.ID]; w != nil {
		closedAt, closed := r.closeSentAt(c.From, r.routes[routeKey{c.Topic, c.Label}])
		m.isAnswer = w.firstAsked == c.From && (!closed || closedAt < w.firstAskedAt)
		m.isDelayed = w.firstAsked != c.From && !r.isOutstanding(now, r.paces[c.From])
		delete(r.wantByID, c.ID)
		r.noteLateCopy(now, c.From) // a copy that comes after an announcement may indicate congestion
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
	// The sender of the first copy becomes the parent, with two exceptions:
	//
	//   - The copy was already under way when this node closed the sender's link. If that sender became the parent
	//     although its link is closed, the node would go on to close the open links too.
	//   - The copy was stuck in the sender's queue, and the route has a parent. The sender's link may be closed by now.
	//     Or a faster peer has become the parent, and changing back could leave both links open.
	if m.route.parent != m.From && (!m.isDelayed || m.route.parent == "") {
		closedAt, closed := r.closeSentAt(m.From, m.route)
		if !closed || m.isAnswer || now-closedAt > closeGracePeriod {
			m.route.parent = m.From
		}
	}
	for _, p := range m.earlyDuplicatesFrom {
		out = append(out, r.closeLink(now, m, p)...)
	}
	m.earlyDuplicatesFrom = nil
	return m.Label, out
}

// useRoute marks the route for key as used and returns it, creating it if necessary. In a full table it evicts the
// least recently used route. If new routes were refused instead, a peer could keep the table full with a few fresh
// labels a second, and no later publisher would get a tree.
func (r *Router) useRoute(now time.Duration, key routeKey) *route {
	rt := r.routes[key]
	if rt == nil {
		if len(r.routes) >= maxRoutes {
			r.forgetRoute(r.leastRecentlyUsed())
		}
		rt = &route{key: key, number: len(r.routes)}
		if last := len(r.freeRouteNumbers) - 1; last >= 0 {
			rt.number = r.freeRouteNumbers[last]
			r.freeRouteNumbers = r.freeRouteNumbers[:last]
		}
		r.routes[key] = rt
		rt.element = r.routeLRU.PushBack(rt)
	}
	rt.usedAt = now
	r.routeLRU.MoveToBack(rt.element)
	return rt
}

func (r *Router) leastRecentlyUsed() *route { return r.routeLRU.Front().Value.(*route) }

func (r *Router) forgetRoute(rt *route) {
	delete(r.routes, rt.key)
	r.routeLRU.Remove(rt.element)
	rt.element = nil
	r.freeRouteNumbers = append(r.freeRouteNumbers, rt.number)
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
	delete(r.wantByID, c.ID)
	m := r.messages[c.ID]
	switch {
	case m == nil || c.Label == 0 || c.Label != m.Label: // c says nothing about the tree of the first copy
	case m.route != nil:
		return r.closeLink(now, m, c.From)
	case len(m.earlyDuplicatesFrom) < maxEarlyDuplicates:
		m.earlyDuplicatesFrom = append(m.earlyDuplicatesFrom, c.From)
	}
	return nil
}

// closeLink returns a Close for the peer from, which has sent a duplicate of the valid message m. It returns nil if
// that peer is the parent, or the route has been forgotten.
func (r *Router) closeLink(now time.Duration, m *message, from Peer) []Control {
	if from == m.route.parent || !m.route.isInTable() {
		return nil
	}
	r.linkTo(from).closeSentAt[m.route] = now
	return []Control{{Kind: Close, To: from, IDs: []string{m.ID}}}
}

// ReceivedClose notes that a peer has sent a Close for the message id.
func (r *Router) ReceivedClose(by Peer, id string) {
	if m := r.messages[id]; m != nil && m.route.isInTable() {
		r.linkTo(by).closedByPeer.add(m.route)
	}
}

// ReceivedWant notes that a peer has sent a Want for the message id, which reopens the link for that message's route.
// The caller sends the message.
func (r *Router) ReceivedWant(by Peer, id string) {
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
		if r.messages[m.ID] == m { // differs if m failed validation and a message with the same id came later
			delete(r.messages, m.ID)
		}
	}
	if now-r.sweptAt < sweepInterval {
		return
	}
	r.sweptAt = now
	for len(r.routes) > 0 && now-r.leastRecentlyUsed().usedAt > routeTTL {
		r.forgetRoute(r.leastRecentlyUsed())
	}
	maps.DeleteFunc(r.paces, func(_ Peer, p pace) bool { return now > max(p.askedAt+slowPeerDuration, p.slowUntil) })
	maps.DeleteFunc(r.readingSince, func(_ Peer, began time.Duration) bool { return now-began > r.maxDelay })
	maps.DeleteFunc(r.links, func(_ Peer, l *link) bool {
		maps.DeleteFunc(l.closeSentAt, func(_ *route, at time.Duration) bool { return now-at > sweepInterval })
		return l.closedByPeer == routeSet{} && len(l.closeSentAt)+len(l.pending) == 0
	})
}

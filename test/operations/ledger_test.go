package operations

import (
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// historyAge is well beyond store sync's default Options.Range.
const historyAge = 3 * time.Hour

// An origin says where an acknowledged message comes from.
type origin struct {
	topic int
	name  string // describes the burst, or the node's old messages
}

// A ledger creates messages, and records the acknowledged ones: those whose Publish succeeded, and old messages.
type ledger struct {
	created atomic.Int64

	mu           sync.Mutex
	acknowledged map[message.Hash]origin
}

// message returns a message that differs from all others.
func (l *ledger) message(size int, at time.Time) *pb.WakuMessage {
	payload := fmt.Appendf(nil, "%*d", size, l.created.Add(1))
	return &pb.WakuMessage{Payload: payload, ContentTopic: "/operations/1/test/proto", Timestamp: new(at.UnixNano())}
}

func (l *ledger) acknowledge(h message.Hash, o origin) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acknowledged == nil {
		l.acknowledged = map[message.Hash]origin{}
	}
	l.acknowledged[h] = o
}

// history returns the old messages that a node starts with. They count as acknowledged.
func (l *ledger) history(index int, n nodePlan) (rows []archive.Row) {
	for _, topic := range n.topics {
		name := topicName(topic)
		for i := range n.history {
			m := l.message(100, time.Now().Add(-historyAge-time.Duration(i)*time.Minute))
			hash := message.Blake3.Sum(name, m) //msgpath:uncounted prepares a test
			rows = append(rows, archive.Row{Key: message.Key{Timestamp: m.GetTimestamp(), Hash: hash}, Topic: name, Message: m})
			l.acknowledge(hash, origin{topic, fmt.Sprintf("the history of n%d on %s", index, name)})
		}
	}
	return rows
}

// snapshot returns the messages that were acknowledged so far.
func (l *ledger) snapshot() map[message.Hash]origin {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.acknowledged)
}

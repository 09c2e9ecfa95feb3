package delivery

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// Defaults of [Options].
const (
	DefaultWorkers  = 4
	DefaultBatch    = 64
	DefaultAttempts = 20
	DefaultBackoff  = time.Second
	DefaultLease    = time.Minute
	DefaultTimeout  = time.Minute
	DefaultPoll     = 100 * time.Millisecond
	DefaultKeep     = 24 * time.Hour
	DefaultInFlight = 4096

	// DefaultConfirm is longer than a relay remembers a message by default. Until then, publishing
	// it again would send nothing.
	DefaultConfirm = 5 * time.Minute
)

// MaxBackoff bounds the time between two attempts.
const MaxBackoff = time.Hour

// History says what an inbox does with messages that its node finds in an archive, its own or a
// peer's, and whose timestamp is from before the consumer's first Migrate.
type History uint8

// Values of Options.History.
const (
	// HistoryAuto is HandleHistory, except for a consumer that was created by a release that
	// always skipped history: it goes on doing so, but for what store-sync fetches where the
	// program sets node.Options.Sync itself.
	HistoryAuto   History = iota
	HandleHistory         // every message is handled, whatever its timestamp
	SkipHistory           // older messages are handled only if they arrive by gossip or directly from their sender
)

// Options say how messages are delivered. Only Consumer must be set.
type Options struct {
	// Consumer names the application in the database. Processes with the same name share its work. Under a
	// new name it begins anew: what waits under the old one is not handled.
	Consumer string

	// Key returns the application's own identity of a message, as an order number: a second
	// message on the same topic with the same key has no effect. Where it returns "", and where it
	// is nil, time and hash of the message are the identity. An exact copy of an accepted message stays a duplicate
	// when Key is added, changed or removed. A Message.Key given to Accept comes first.
	Key func(Message) string
	// Tenant returns whose message it is. Tenants take turns, and have keys of their own. Nil: all
	// messages are of one tenant. It can be added later: a message that was accepted without a tenant
	// is a duplicate for every tenant, if its content is the same.
	Tenant func(Message) string

	Workers  int           // handlers that run at once, if the pool has more connections than that; 0: DefaultWorkers
	Batch    int           // most messages whose handlers share a transaction; 0: each has its own, and up to DefaultBatch are claimed together
	Attempts int           // after which a message is dead; 0: DefaultAttempts
	Backoff  time.Duration // after the first failure; doubles with each further one, up to MaxBackoff; 0: DefaultBackoff
	Lease    time.Duration // after which the messages of a worker that died are taken over; 0: DefaultLease
	Timeout  time.Duration // after which a handler's context ends, and a moment later its transaction; 0: DefaultTimeout
	Poll     time.Duration // between two looks for messages to publish or to try again; 0: DefaultPoll
	Keep     time.Duration // after their completion, until the payloads of messages are deleted; 0: DefaultKeep; negative: never

	// Confirm is how long a published message waits for its confirmation before it is published
	// again. The wait doubles each time, up to a day, and the message never dies of it. 0:
	// DefaultConfirm on a node with an archive; elsewhere a message is completed when it is published.
	Confirm time.Duration
	// FireAndForget completes a message when it is published, also on a node with an archive. It
	// may then be lost on its way.
	FireAndForget bool
	// InFlight is how many published messages of this process may wait for a peer that can confirm
	// them. Further ones wait in the outbox. 0: DefaultInFlight.
	InFlight int

	History History // whether messages from before the consumer are handled

	Counts counters.Set   // the node's counters; the zero Set counts nothing
	Format message.Format // the node's
	Logger *slog.Logger   // nil: the node's logger, or else slog.Default()
}

// Validate reports everything wrong with o.
func (o Options) Validate() error {
	errs := []error{o.Format.Validate()}
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("delivery: options: "+format, args...))
	}
	if o.Consumer == "" {
		bad("Consumer is empty: it names the application in the database")
	}
	for name, n := range map[string]int{"Workers": o.Workers, "Batch": o.Batch, "Attempts": o.Attempts, "InFlight": o.InFlight} {
		if n < 0 {
			bad("%s %d is negative", name, n)
		}
	}
	for name, d := range map[string]time.Duration{
		"Backoff": o.Backoff, "Lease": o.Lease, "Timeout": o.Timeout, "Poll": o.Poll, "Confirm": o.Confirm,
	} {
		if d < 0 || d > 0 && d < time.Millisecond {
			bad("%s %v is under 1 ms", name, d)
		}
	}
	if o.FireAndForget && o.Confirm != 0 {
		bad("FireAndForget and Confirm %v: give one", o.Confirm)
	}
	if o.History > SkipHistory {
		bad("History %d: want HistoryAuto, HandleHistory or SkipHistory", o.History)
	}
	return errors.Join(errs...)
}

func (o Options) withDefaults() Options {
	o.Workers = cmp.Or(o.Workers, DefaultWorkers)
	o.Attempts = cmp.Or(o.Attempts, DefaultAttempts)
	o.Backoff = cmp.Or(o.Backoff, DefaultBackoff)
	o.Lease = cmp.Or(o.Lease, DefaultLease)
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	o.Poll = cmp.Or(o.Poll, DefaultPoll)
	o.Keep = cmp.Or(o.Keep, DefaultKeep)
	o.InFlight = cmp.Or(o.InFlight, DefaultInFlight)
	return o
}

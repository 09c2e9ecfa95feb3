package bench

import (
	"bytes"
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"
	_ "modernc.org/sqlite" // the driver "sqlite"

	"github.com/msgpath/msgpath/bench/internal/bare"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

// referenceRelay is the Target "by-hand": a relay as people would write it without this project. It is
// go-libp2p-pubsub with the read loop of that library's chat example, a validator, a log line, and SQLite with the
// settings that most tutorials recommend. It does not use package counters.
//
// Where common practice varies, referenceRelay takes the cheaper choice: the insert is a prepared statement, one hash
// identifies the message in both log and database, and a node does not decode what it sent itself.
//
// referenceRelay differs from the library's defaults in three ways:
//   - It signs nothing, as RFC 11/WAKU2-RELAY demands.
//   - It has its own message id function, which unsigned messages need.
//   - Its queues for peers, validation and the read loop hold at least 1024 messages. With the default of 32, they
//     drop messages silently.
type referenceRelay struct {
	gossipPair
	options    NodeOptions
	sentHashes map[[sha256.Size]byte]bool // SHA-256 of each encoded message
	db         *sql.DB
	insert     *sql.Stmt
	firstErr   atomic.Pointer[error] // first error from handle
}

func newReferenceRelay(o NodeOptions) Target { return &referenceRelay{options: o} }

func (t *referenceRelay) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return openAndLoadAll(ctx, t, messages)
}

// load records the hashes of b's messages, and makes b the batch that Publish takes its messages from.
//
//msgpath:uncounted for Verify, outside the measurement
func (t *referenceRelay) load(b *batch) (err error) {
	var wire []byte
	for _, m := range b.messages {
		if wire, err = deterministicEncoder.MarshalAppend(wire[:0], m); err != nil {
			return fmt.Errorf("bench: encode message: %w", err)
		}
		t.sentHashes[sha256.Sum256(wire)] = true
	}
	t.batch.Store(b)
	return nil
}

//msgpath:uncounted the reference relay counts nothing
func (t *referenceRelay) open(ctx context.Context, messages int, _ []string) error {
	file, err := node.ArchiveFile(t.options.Archive)
	if err != nil {
		return err
	}
	source := ":memory:"
	if file != "" {
		pragmas := url.Values{"_pragma": {"busy_timeout(5000)", "journal_mode(WAL)", "synchronous(NORMAL)"}}
		source = (&url.URL{Scheme: "file", Opaque: url.PathEscape(file), RawQuery: pragmas.Encode()}).String()
	}
	if t.db, err = sql.Open("sqlite", source); err != nil {
		return fmt.Errorf("bench: open database of the reference relay: %w", err)
	}
	t.db.SetMaxOpenConns(1) // SQLite allows one writer, and an in-memory database belongs to one connection
	if _, err = t.db.ExecContext(ctx, `CREATE TABLE messages (
		id BLOB PRIMARY KEY, topic TEXT NOT NULL, content_topic TEXT NOT NULL,
		version INTEGER, timestamp INTEGER, meta BLOB, payload BLOB NOT NULL)`); err == nil {
		t.insert, err = t.db.PrepareContext(ctx, `INSERT OR IGNORE INTO messages
			(id, topic, content_topic, version, timestamp, meta, payload) VALUES (?, ?, ?, ?, ?, ?, ?)`)
	}
	if err != nil {
		return fmt.Errorf("bench: prepare database of the reference relay: %w", err)
	}
	t.sentHashes = make(map[[sha256.Size]byte]bool, messages)
	return t.start(ctx, messages, bare.Options{
		Topic: PubsubTopic,
		Host: func() []libp2p.Option {
			return []libp2p.Option{libp2p.ListenAddrStrings(t.options.commonOptions(nil).Listen...)}
		},
		Gossip: func(counters.Set) []pubsub.Option {
			return []pubsub.Option{
				pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor(),
				pubsub.WithPeerOutboundQueueSize(pairQueueLen),
				pubsub.WithValidateQueueSize(relay.DefaultSubscription), // the largest valid Options.Window
				pubsub.WithMessageIdFn(func(m *pubsubpb.Message) string {
					sum := sha256.Sum256(m.GetData())
					return string(sum[:])
				}),
			}
		},
		Validator: func(_ context.Context, _ peer.ID, received *pubsub.Message) bool {
			const maxMeta = 64 // bytes, by RFC 14/WAKU2-MESSAGE
			var m pb.WakuMessage
			return proto.Unmarshal(received.Data, &m) == nil && m.GetContentTopic() != "" && len(m.GetMeta()) <= maxMeta
		},
		Subscription: relay.DefaultSubscription,
	}, func(ctx context.Context, received *pubsub.Message) {
		if err := t.handle(ctx, received); err != nil {
			t.firstErr.CompareAndSwap(nil, &err)
		}
	})
}

// handle is the body of the receiver's read loop: it decodes, logs and stores a message, and reports its delivery.
//
//msgpath:uncounted the reference relay counts nothing
func (t *referenceRelay) handle(ctx context.Context, received *pubsub.Message) error {
	m := new(pb.WakuMessage)
	if err := proto.Unmarshal(received.Data, m); err != nil {
		return fmt.Errorf("bench: decode message of the reference relay: %w", err)
	}
	hash := sha256.Sum256(received.Data)
	t.options.Logger.Info("message received", "hash", hex.EncodeToString(hash[:]), "from", received.ReceivedFrom, "size", len(received.Data))
	_, err := t.insert.ExecContext(ctx, hash[:], received.GetTopic(), m.GetContentTopic(), m.Version, m.Timestamp, m.GetMeta(), m.GetPayload())
	if err != nil {
		return fmt.Errorf("bench: insert message of the reference relay: %w", err)
	}
	now := time.Now()
	number, ok := t.batch.Load().number(m)
	if !ok {
		return errors.New("bench: received a message that this run did not publish")
	}
	t.delivered <- Delivery{Index: number, At: now, Committed: now}
	return nil
}

//msgpath:uncounted the reference relay counts nothing
func (t *referenceRelay) Publish(ctx context.Context, i int) error {
	data, err := proto.Marshal(t.batch.Load().message(i))
	if err != nil {
		return fmt.Errorf("bench: encode message of the reference relay: %w", err)
	}
	return t.publish(ctx, data)
}

func (t *referenceRelay) Losses() []string {
	lines := t.gossipPair.Losses()
	if err := t.firstErr.Load(); err != nil {
		lines = append(lines, "node B: "+(*err).Error())
	}
	return lines
}

// Verify checks that the database has each message once and unaltered, under the hash of the
// bytes that were sent.
//
//msgpath:uncounted verifies, after the run
func (t *referenceRelay) Verify(ctx context.Context) (_ int, err error) {
	rows, err := t.db.QueryContext(ctx, `SELECT id, topic, content_topic, version, timestamp, meta, payload FROM messages`)
	if err != nil {
		return 0, fmt.Errorf("bench: read database of the reference relay: %w", err)
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	seen := make(map[[sha256.Size]byte]bool, len(t.sentHashes))
	for rows.Next() {
		var id []byte
		var topic string
		var m pb.WakuMessage
		if err := rows.Scan(&id, &topic, &m.ContentTopic, &m.Version, &m.Timestamp, &m.Meta, &m.Payload); err != nil {
			return 0, fmt.Errorf("bench: read database of the reference relay: %w", err)
		}
		data, err := proto.Marshal(&m)
		if err != nil {
			return 0, err
		}
		sum := sha256.Sum256(data)
		if !t.sentHashes[sum] || topic != PubsubTopic {
			return 0, fmt.Errorf("database: a row was altered: it matches no published message")
		}
		if seen[sum] || !bytes.Equal(id, sum[:]) {
			return 0, fmt.Errorf("database: message %x is there twice or under another hash", sum)
		}
		seen[sum] = true
	}
	if rows.Err() == nil && len(seen) != len(t.sentHashes) {
		return 0, fmt.Errorf("database: %d of %d messages are missing", len(t.sentHashes)-len(seen), len(t.sentHashes))
	}
	return 0, rows.Err()
}

func (t *referenceRelay) Close() error {
	err := t.gossipPair.Close()
	if t.db != nil {
		err = errors.Join(err, t.db.Close())
	}
	return err
}

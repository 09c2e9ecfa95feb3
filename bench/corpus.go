package bench

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/corpus"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// A Corpus is messages that a node recorded, in the order of their arrival, for runs in place
// of generated ones. Messages are as they were recorded, in all their fields.
//
// Two kinds are left out: ephemeral messages, since no archive keeps them and every run is
// checked by its archive, and messages that repeat an earlier one on the benchmark's topic.
type Corpus struct {
	file      string // without its folder
	sha256    string // of the file
	records   int
	ephemeral int // records left out
	repeated  int // records left out
	messages  []*pb.WakuMessage
	contents  []message.Hash // of each message without its timestamp
}

// LoadCorpus reads a whole file that package corpus wrote. The error names the record, and
// its offset where the file was cut, is damaged or is something else. A message that a node
// with default limits would not publish is an error too.
func LoadCorpus(path string) (*Corpus, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("bench: load corpus: %w", err)
	}
	defer f.Close()
	c, digest := &Corpus{file: filepath.Base(path)}, sha256.New()
	var none counters.Set
	seen := make(map[message.Key]bool)
	for record, err := range corpus.Read(io.TeeReader(f, digest), path) {
		if err != nil {
			return nil, fmt.Errorf("bench: load corpus: %w", err)
		}
		c.records++
		m, err := message.Wrap(none, message.Format{}, PubsubTopic, record.Message).Message(siteApp)
		if err == nil && m.GetEphemeral() {
			c.ephemeral++
			continue
		}
		if err == nil {
			_, err = message.Seal(none, message.Format{}, PubsubTopic, m, siteApp)
		}
		if err != nil {
			return nil, fmt.Errorf("bench: load corpus: %s: record %d: %w", path, c.records, err)
		}
		timeless := &pb.WakuMessage{Payload: m.GetPayload(), ContentTopic: m.GetContentTopic(), Meta: m.GetMeta()}
		content := message.Blake3.Sum(PubsubTopic, timeless) //msgpath:uncounted before any run
		key := message.Key{Timestamp: m.GetTimestamp(), Hash: content}
		if seen[key] {
			c.repeated++
			continue
		}
		seen[key] = true
		c.messages, c.contents = append(c.messages, m), append(c.contents, content)
	}
	c.sha256 = hex.EncodeToString(digest.Sum(nil)) //msgpath:uncounted of a file
	if len(c.messages) == 0 {
		return nil, fmt.Errorf("bench: load corpus %s: no message to measure: %d records, %d of them ephemeral", path, c.records, c.ephemeral)
	}
	return c, nil
}

// Len returns how many different messages there are to measure.
func (c *Corpus) Len() int { return len(c.messages) }

// Messages returns n messages, each the caller's own, in the order of arrival and,
// when there are no more, from the first on again. A message that was taken before
// has a timestamp some ns later, as few as make it another.
func (c *Corpus) Messages(n int) []*pb.WakuMessage {
	return workload{message: c.replay(n)}.messages(0, n)
}

// replay defines the messages of [Corpus.Messages] without copying them yet.
func (c *Corpus) replay(n int) source {
	timestamps, taken := make([]int64, n), make(map[message.Key]bool, n)
	for i := range timestamps {
		at, lap := i%len(c.messages), int64(i/len(c.messages))
		key := message.Key{Timestamp: c.messages[at].GetTimestamp() + lap, Hash: c.contents[at]}
		for taken[key] {
			key.Timestamp++
		}
		taken[key], timestamps[i] = true, key.Timestamp
	}
	return func(number int, _ []byte) *pb.WakuMessage {
		m := proto.CloneOf(c.messages[number%len(c.messages)])
		if timestamps[number] != m.GetTimestamp() {
			m.Timestamp = proto.Int64(timestamps[number])
		}
		return m
	}
}

// payloads yields the size of each payload of n messages.
func (c *Corpus) payloads(n int) iter.Seq2[int, int] {
	return func(yield func(size, messages int) bool) {
		for i := range n {
			if !yield(len(c.messages[i%len(c.messages)].GetPayload()), 1) {
				return
			}
		}
	}
}

// profile names the workload in a result by the file's digest: figures of two files must
// not look comparable.
func (c *Corpus) profile() string { return "corpus@" + c.sha256[:12] }

// about describes the file in settings.
func (c *Corpus) about() string {
	return fmt.Sprintf("%s, %d messages, SHA-256 %s", c.file, len(c.messages), c.sha256)
}

// validate says why n messages are nothing to measure, if there is one at all.
func (c *Corpus) validate(n int) error {
	if n < 1 {
		return nil
	}
	for size := range c.payloads(min(n, c.Len())) {
		if size > 0 {
			return nil
		}
	}
	return errors.New("corpus: none of the messages has a payload")
}

// Limitations says what a result of n measured messages does not show, and which
// records were left out, a sentence each.
func (c *Corpus) Limitations(n int) []string {
	all := []string{fmt.Sprintf(
		"Messages are those of corpus %s in the order in which they arrived, all on one topic; the times between arrivals are not played back.", c.file)}
	if left := c.ephemeral + c.repeated; left > 0 {
		all = append(all, fmt.Sprintf("Of %d records of the corpus %d were left out: %d ephemeral messages, which no archive keeps, and %d that were there before.",
			c.records, left, c.ephemeral, c.repeated))
	}
	if n > c.Len() {
		all = append(all, fmt.Sprintf("The corpus has %d messages for %d to measure: they were repeated with timestamps some ns later.", c.Len(), n))
	}
	return all
}

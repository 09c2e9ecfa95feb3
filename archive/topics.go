package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/message"
)

// fewTopics is the number of topics up to which one pass over the rows for each is cheaper than reading
// their messages. No backend has an index by pubsub topic alone.
const fewTopics = 16

// TopicsOf returns the pubsub topic of each of the keys, which are in ascending order. It returns ""
// for a message that is not stored, and may do so for one on another topic than the given ones. It
// passes over all rows from the first key to the last, so these should lie close together.
func (a *Archive) TopicsOf(ctx context.Context, keys []message.Key, topics []string) ([]string, error) {
	found, left := make([]string, len(keys)), len(keys)
	if left == 0 {
		return found, nil
	}
	whole := Selection{Before: following(keys[left-1]), Limit: keysLength}
	if keys[0] != lowestKey {
		whole.After = new(previous(keys[0]))
	}
	if len(topics) > fewTopics {
		whole.Data, whole.Limit, topics = true, verifyLength, []string{""}
	}
	for _, topic := range topics {
		s := whole
		for s.Topic = topic; left > 0; {
			rows, err := a.selectIntact(ctx, s)
			if err != nil {
				return nil, fmt.Errorf("archive: find topics: %w", err)
			}
			for r := range rows {
				if i, ok := slices.BinarySearchFunc(keys, rows[r].Key, message.Key.Compare); ok {
					if found[i] = topic; s.Data {
						found[i] = rows[r].Topic
					}
					left--
				}
			}
			if len(rows) < s.Limit {
				break
			}
			s.After = &rows[len(rows)-1].Key
		}
	}
	return found, nil
}

// following returns the key after k, nil if there is none.
func following(k message.Key) *message.Key {
	for i := len(k.Hash) - 1; i >= 0; i-- {
		if k.Hash[i]++; k.Hash[i] != 0 {
			return &k
		}
	}
	if k.Timestamp++; k.Timestamp == lowestKey.Timestamp {
		return nil
	}
	return &k
}

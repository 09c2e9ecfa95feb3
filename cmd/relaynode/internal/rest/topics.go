package rest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/waku"
)

// maxSubscriptions bounds the topics that requests make the node remember. Relay and filter each have this limit.
const maxSubscriptions = 2 * waku.MaxShards

// configuredTopics returns the topics that a node joins when it starts.
func configuredTopics(o node.Options, w *node.WakuOptions) []string {
	topics := slices.Clone(o.Relay.Topics)
	if w == nil {
		return topics
	}
	for _, index := range w.Shards {
		topics = append(topics, waku.Shard{Cluster: w.Cluster, Index: index}.Topic())
	}
	return topics
}

// checkTopic returns an error unless the node could use a pubsub topic.
func (s *Server) checkTopic(topic string) error {
	w := s.node.Waku()
	if w == nil {
		return checkName("pubsub topic", topic, filter.MaxTopicBytes)
	}
	shard, err := waku.ParseTopic(topic)
	if err == nil && shard.Cluster != w.Cluster {
		err = fmt.Errorf("pubsub topic %s is not in the node's cluster %d", topic, w.Cluster)
	}
	return err
}

func checkContentTopic(topic string) error {
	return checkName("content topic", topic, filter.MaxContentTopicBytes)
}

func checkName(kind, topic string, maxBytes int) error {
	if strings.TrimSpace(topic) == "" || len(topic) > maxBytes || !utf8.ValidString(topic) {
		return fmt.Errorf("%s %.64q: want 1 to %d bytes of UTF-8, not blank", kind, topic, maxBytes)
	}
	return nil
}

// shardOf returns the pubsub topic that autosharding gives a content topic. The node must be in Waku mode.
func (s *Server) shardOf(contentTopic string) (string, error) {
	w := s.node.Waku()
	shard, err := waku.Autoshard(contentTopic, w.Cluster, w.NetworkShards)
	if err != nil {
		return "", err
	}
	return shard.Topic(), nil
}

// topicFor returns the pubsub topic for a message. That is named, unless named is empty. Then it is the shard of
// contentTopic in Waku mode, and the node's only topic otherwise.
func (s *Server) topicFor(named, contentTopic string) (string, error) {
	if named != "" {
		return named, s.checkTopic(named)
	}
	if s.node.Waku() != nil {
		topic, err := s.shardOf(contentTopic)
		if err != nil {
			return "", fmt.Errorf("%w, or name the pubsub topic", err)
		}
		return topic, nil
	}
	joined := s.node.Relay().Topics()
	if len(joined) != 1 {
		return "", errors.New("name the pubsub topic: " + describeJoined(joined))
	}
	return joined[0], nil
}

func describeJoined(topics []string) string {
	const maxListed = 8
	switch {
	case len(topics) == 0:
		return "the node relays no topic"
	case len(topics) > maxListed:
		return fmt.Sprintf("the node relays %s and %d more", strings.Join(topics[:maxListed], ", "), len(topics)-maxListed)
	}
	return "the node relays " + strings.Join(topics, ", ")
}

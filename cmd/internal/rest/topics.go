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

// maxSubscriptions is how many subscriptions the node may have through the API, for relay and for filter each. It
// bounds the memory that clients can make the node use for topics.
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

// checkPubsubTopic returns an error unless topic is a valid pubsub topic. In Waku mode it must be a shard of the
// node's cluster.
func (s *Server) checkPubsubTopic(topic string) error {
	w := s.node.Waku()
	if w == nil {
		return checkTopicName("pubsub topic", topic, filter.MaxTopicBytes)
	}
	shard, err := waku.ParseTopic(topic)
	if err == nil && shard.Cluster != w.Cluster {
		err = fmt.Errorf("pubsub topic %s is not in the node's cluster %d", topic, w.Cluster)
	}
	return err
}

func checkContentTopic(topic string) error {
	return checkTopicName("content topic", topic, filter.MaxContentTopicBytes)
}

func checkTopicName(kind, topic string, maxBytes int) error {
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

// topicFor returns the pubsub topic for a message, which is requested if that is not empty. The default is the shard
// of contentTopic in Waku mode. Outside Waku mode it is the topic that the node has joined, and there must be exactly
// one.
func (s *Server) topicFor(requested, contentTopic string) (string, error) {
	if requested != "" {
		return requested, s.checkPubsubTopic(requested)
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

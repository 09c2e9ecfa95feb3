package waku

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	// MaxShards is how many shards a cluster can have. Their indices begin at 0.
	MaxShards = 1024
	// DefaultShards is the number of shards that go-waku and js-waku assume for autosharding.
	DefaultShards = 8
)

// ErrGeneration is wrapped by Autoshard's error for a well-formed content topic whose generation is not 0. The
// generation is the optional number in front, as in "/1/app/1/name/proto". Autosharding is defined only for 0.
var ErrGeneration = errors.New("only generation 0 is supported")

// A Shard is one pubsub topic of a cluster.
type Shard struct{ Cluster, Index uint16 }

const topicPrefix = "/waku/2/rs/"

// Topic returns the shard's pubsub topic.
func (s Shard) Topic() string {
	return topicPrefix + strconv.Itoa(int(s.Cluster)) + "/" + strconv.Itoa(int(s.Index))
}

// ParseTopic returns the shard of a pubsub topic. It accepts only what [Shard.Topic] returns:
// for gossipsub, "/waku/2/rs/0/01" and "/waku/2/rs/0/1" are different topics.
func ParseTopic(topic string) (Shard, error) {
	numbers, _ := strings.CutPrefix(topic, topicPrefix)
	clusterText, indexText, _ := strings.Cut(numbers, "/")
	cluster, clusterErr := strconv.ParseUint(clusterText, 10, 16)
	index, indexErr := strconv.ParseUint(indexText, 10, 16)
	s := Shard{Cluster: uint16(cluster), Index: uint16(index)}
	valid := clusterErr == nil && indexErr == nil && index < MaxShards && s.Topic() == topic
	if !valid {
		return Shard{}, fmt.Errorf("waku: parse pubsub topic %.64q: want %sCLUSTER/SHARD with a cluster from 0 to 65535 and a shard from 0 to %d",
			topic, topicPrefix, MaxShards-1)
	}
	return s, nil
}

// Autoshard returns the shard that carries a content topic in a network with the given number of
// shards. The content topic is "/application/version/name/encoding", optionally with "/0" in front.
// The shard depends only on its application and version.
func Autoshard(contentTopic string, cluster uint16, shards int) (Shard, error) {
	if shards < 1 || shards > MaxShards {
		return Shard{}, fmt.Errorf("waku: autoshard: the network has %d shards: want 1 to %d", shards, MaxShards)
	}
	application, version, err := parseContentTopic(contentTopic)
	if err != nil {
		return Shard{}, fmt.Errorf("waku: autoshard content topic %.64q: %w", contentTopic, err)
	}
	sum := sha256.Sum256([]byte(application + version)) //msgpath:uncounted two parts of a topic, not a message
	return Shard{Cluster: cluster, Index: uint16(binary.BigEndian.Uint64(sum[24:]) % uint64(shards))}, nil
}

var errContentTopic = errors.New("want /application/version/name/encoding")

func parseContentTopic(topic string) (application, version string, err error) {
	rest, hasLeadingSlash := strings.CutPrefix(topic, "/")
	parts := strings.SplitN(rest, "/", 6)
	if !hasLeadingSlash || len(parts) < 4 || len(parts) > 5 || slices.Contains(parts, "") {
		return "", "", errContentTopic
	}
	if len(parts) == 4 {
		return parts[0], parts[1], nil
	}
	switch generation, err := strconv.ParseUint(parts[0], 10, 64); {
	case err != nil:
		return "", "", errContentTopic
	case generation != 0:
		return "", "", ErrGeneration
	}
	return parts[1], parts[2], nil
}

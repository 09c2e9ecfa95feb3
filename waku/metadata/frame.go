package metadata

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/msgpath/msgpath/waku"
)

// Request and response are the same message.
const (
	fieldCluster   protowire.Number = 1
	fieldOldShards protowire.Number = 2 // unpacked; the only one that js-waku knows
	fieldShards    protowire.Number = 3 // packed; the only one that go-waku reads
)

const (
	maxWritten = 1024    // what nwaku reads
	maxRead    = 8 << 10 // all shards in both fields take 4.9 kB
)

// info is what one side tells of itself.
type info struct {
	cluster uint64
	shards  []uint16 // ascending
}

// encode returns the message, and how many of the shards had room in it.
func (m info) encode() (data []byte, named int) {
	const packedHeader = 3 // tag and length
	data = protowire.AppendVarint(protowire.AppendTag(nil, fieldCluster, protowire.VarintType), m.cluster)
	var packed []byte
	for _, shard := range m.shards {
		if len(data)+packedHeader+len(packed)+1+2*protowire.SizeVarint(uint64(shard)) > maxWritten {
			break
		}
		data = protowire.AppendVarint(protowire.AppendTag(data, fieldOldShards, protowire.VarintType), uint64(shard))
		packed = protowire.AppendVarint(packed, uint64(shard))
		named++
	}
	if named > 0 {
		data = protowire.AppendBytes(protowire.AppendTag(data, fieldShards, protowire.BytesType), packed)
	}
	return data, named
}

var errMalformed = errors.New("malformed message")

// decode takes the shards from field 3, or else from field 2, packed or not. Numbers that cannot be
// shards are left out.
func decode(data []byte) (m info, err error) {
	var old []uint16
	for len(data) > 0 {
		number, kind, tag := protowire.ConsumeTag(data)
		if tag < 0 {
			return info{}, errMalformed
		}
		size := protowire.ConsumeFieldValue(number, kind, data[tag:])
		if size < 0 {
			return info{}, errMalformed
		}
		value := data[tag : tag+size]
		switch number {
		case fieldCluster:
			if kind != protowire.VarintType {
				return info{}, errMalformed
			}
			m.cluster, _ = protowire.ConsumeVarint(value)
		case fieldOldShards:
			old, err = appendShards(old, kind, value)
		case fieldShards:
			m.shards, err = appendShards(m.shards, kind, value)
		}
		if err != nil {
			return info{}, err
		}
		data = data[tag+size:]
	}
	if len(m.shards) == 0 {
		m.shards = old
	}
	slices.Sort(m.shards)
	m.shards = slices.Compact(m.shards)
	return m, nil
}

func appendShards(shards []uint16, kind protowire.Type, value []byte) ([]uint16, error) {
	if kind == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(value)
	} else if kind != protowire.VarintType {
		return nil, errMalformed
	}
	for len(value) > 0 {
		shard, size := protowire.ConsumeVarint(value)
		if size < 0 {
			return nil, errMalformed
		}
		if shard < waku.MaxShards {
			shards = append(shards, uint16(shard))
		}
		value = value[size:]
	}
	return shards, nil
}

package metadata

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/msgpath/msgpath/internal/wire"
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
	data = wire.AppendVarint(nil, fieldCluster, m.cluster)
	var packed []byte
	for _, shard := range m.shards {
		if len(data)+packedHeader+len(packed)+1+2*protowire.SizeVarint(uint64(shard)) > maxWritten {
			break
		}
		data = wire.AppendVarint(data, fieldOldShards, uint64(shard))
		packed = protowire.AppendVarint(packed, uint64(shard))
		named++
	}
	if named > 0 {
		data = wire.AppendBytes(data, fieldShards, packed)
	}
	return data, named
}

// decode takes the shards from field 3, or else from field 2, packed or not. Numbers that cannot be
// shards are left out.
func decode(data []byte) (m info, err error) {
	var old []uint16
	err = wire.Scan(data, func(f wire.Field) (err error) {
		switch {
		case f.IsVarint(fieldCluster):
			m.cluster = f.Varint
		case f.Number == fieldOldShards:
			old, err = appendShards(old, f)
		case f.Number == fieldShards:
			m.shards, err = appendShards(m.shards, f)
		}
		return err
	})
	if err != nil {
		return info{}, err
	}
	if len(m.shards) == 0 {
		m.shards = old
	}
	slices.Sort(m.shards)
	m.shards = slices.Compact(m.shards)
	return m, nil
}

func appendShards(shards []uint16, f wire.Field) ([]uint16, error) {
	add := func(shard uint64) {
		if shard < waku.MaxShards {
			shards = append(shards, uint16(shard))
		}
	}
	if f.Type == protowire.VarintType {
		add(f.Varint)
	}
	for packed := f.Bytes; len(packed) > 0; {
		shard, size := protowire.ConsumeVarint(packed)
		if size < 0 {
			return nil, fmt.Errorf("%w: shards: %w", wire.ErrMalformed, protowire.ParseError(size))
		}
		add(shard)
		packed = packed[size:]
	}
	return shards, nil
}

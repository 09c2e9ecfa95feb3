package mplex

import "sync"

const blockSize = 4 << 10

type block [blockSize]byte

var blockPool = sync.Pool{New: func() any { return new(block) }}

// A buffer is a queue of bytes. It is made of equal blocks so that its memory use is known,
// whatever the sizes of the frames, and so that memory is released as the bytes are read.
type buffer struct {
	blocks []*block
	start  int // offset of the first unread byte in blocks[0]
	unread int // number of unread bytes
}

func (b *buffer) memory() int { return len(b.blocks) * blockSize }

// growth returns by how many bytes writing n bytes would increase b.memory().
func (b *buffer) growth(n int) int {
	return (b.start+b.unread+n+blockSize-1)/blockSize*blockSize - b.memory()
}

func (b *buffer) write(p []byte) {
	for len(p) > 0 {
		end := b.start + b.unread
		if end == b.memory() {
			b.blocks = append(b.blocks, blockPool.Get().(*block))
		}
		n := copy(b.blocks[end/blockSize][end%blockSize:], p)
		b.unread += n
		p = p[n:]
	}
}

func (b *buffer) read(p []byte) (total int) {
	for total < len(p) && b.unread > 0 {
		n := copy(p[total:], b.blocks[0][b.start:min(blockSize, b.start+b.unread)])
		total += n
		b.start += n
		b.unread -= n
		if b.start == blockSize || b.unread == 0 {
			blockPool.Put(b.blocks[0])
			b.blocks[0] = nil
			b.blocks = b.blocks[1:]
			b.start = 0
		}
	}
	return total
}

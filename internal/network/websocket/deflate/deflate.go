package deflate

import (
	"bytes"
	"hash/maphash"
	"sync"
	"time"

	"github.com/klauspost/compress/flate"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// MaxPiece is the size of the pieces in which a message is compressed. Each piece is independent of the others.
	MaxPiece = wire.MaxFragment
	// CompressedBit marks a compressed message, in the first byte of its first frame.
	CompressedBit = 0x40

	// level is the compression level. Higher ones would slow a tunnel's reader, which compresses small messages itself, and lower ones miss
	// many repeats in JSON.
	level = 5
	// maxCached is the number of compressed pieces that a Cache keeps at most, which is enough for the largest message.
	maxCached = wire.MaxMessage / MaxPiece
	// cacheTime is how long a Cache keeps a piece at most.
	cacheTime = 10 * time.Second
)

var compressors = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, level) // the level is valid
	return w
}}

// Cache keeps the compressed form of recent pieces of messages, so that equal pieces of one app are compressed once. It drops the oldest
// beyond maxCached, and empties itself cacheTime after its first entry. It recognizes pieces by their content, because the broadcast of a
// server behind an agent arrives as one message for each client. It is safe for concurrent use, and the zero value is ready.
type Cache struct {
	mu     sync.Mutex
	pieces map[pieceKey]*piece
	order  []pieceKey // oldest first
}

// pieceKey identifies a cached piece by its app and the hash of its content. It includes the app, so that the timing of a cache hit cannot
// reveal to one app what another one sends.
type pieceKey struct {
	app  wire.AppID
	hash uint64
}

var seed = maphash.MakeSeed()

type piece struct {
	once            sync.Once
	content, blocks []byte
}

// Deflate returns the DEFLATE blocks for at most MaxPiece bytes of content. It reuses the cached blocks if the app has recently sent the
// same content, and otherwise compresses and caches it. The caller must not modify the blocks.
func (c *Cache) Deflate(app wire.AppID, content []byte) (blocks []byte) {
	p := c.findOrAdd(pieceKey{app, maphash.Bytes(seed, content)})
	p.once.Do(func() {
		p.content = bytes.Clone(content)
		p.blocks = deflate(content)
	})
	if !bytes.Equal(p.content, content) { // the hashes collide
		return deflate(content)
	}
	return p.blocks
}

func (c *Cache) findOrAdd(key pieceKey) *piece {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.pieces[key]; p != nil {
		return p
	}

	switch len(c.order) {
	case 0:
		c.pieces = map[pieceKey]*piece{}
		time.AfterFunc(cacheTime, c.clear)
	case maxCached:
		delete(c.pieces, c.order[0])
		c.order = c.order[1:]
	}

	p := new(piece)
	c.pieces[key] = p
	c.order = append(c.order, key)
	return p
}

func (c *Cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pieces = nil
	c.order = nil
}

func deflate(content []byte) []byte {
	w := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	space := memory.TakeBuffer(MaxCompressed(len(content)))
	defer memory.ReturnBuffer(space)

	out := bytes.NewBuffer(space)
	w.Reset(out)
	_, _ = w.Write(content) // a buffer never fails
	_ = w.Flush()
	return bytes.Clone(out.Bytes())
}

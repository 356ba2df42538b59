package deflate

import (
	"encoding/binary"
	"runtime"
	"slices"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/wire"
)

// storedHeaderSize is the size of the header of an uncompressed block (RFC 1951 §3.2.4).
const storedHeaderSize = 5

// Frame compresses a server's message for one client piece by piece, and tracks what has yet to be sent. The result is a single WebSocket
// frame, because Safari fails on a compressed message in several.
type Frame struct {
	Cache *Cache
	App   wire.AppID
	Op    ws.OpCode
	// Prefix precedes Content in the inflated message. It gets an uncompressed block, so it may differ between clients.
	Prefix []byte
	// Content is the part of the message that has yet to be appended. It must not be empty at first.
	Content []byte
	// Yields lets other goroutines run between the pieces that the first call of AppendPiece compresses.
	Yields bool

	begun bool
	due   int // bytes that the header has announced, and that have yet to be appended
}

// AppendPiece compresses the next MaxPiece bytes of Content, removes them from it, and appends the blocks to dst, a pooled buffer. Its
// first call appends the frame's header and Prefix before that.
//
// The header states the frame's length, so the first call compresses all pieces. The Frame keeps none of them, so that a slow client
// uses no memory. A piece that has left the Cache by its turn is compressed again. ok is false if that has changed the piece's length,
// in which case the connection is unusable.
func (f *Frame) AppendPiece(dst []byte) (_ []byte, ok bool) {
	size := min(len(f.Content), MaxPiece)
	blocks := f.Cache.Deflate(f.App, f.Content[:size])
	f.Content = f.Content[size:]

	if !f.begun {
		f.begun = true
		f.due = len(blocks) + f.compressedSize(f.Content) - len(flushTail)
		dst = f.appendHeader(dst)
	}

	isLast := len(f.Content) == 0
	if isLast {
		blocks = blocks[:len(blocks)-len(flushTail)]
	}
	f.due -= len(blocks)
	if f.due < 0 || isLast && f.due > 0 {
		return dst, false
	}
	return append(memory.Grow(dst, len(blocks)), blocks...), true
}

func (f *Frame) compressedSize(content []byte) (size int) {
	for piece := range slices.Chunk(content, MaxPiece) {
		if f.Yields {
			runtime.Gosched()
		}
		size += len(f.Cache.Deflate(f.App, piece))
	}
	return size
}

// appendHeader appends the frame's header, with its whole length and the mark for compression, and any Prefix as an uncompressed block.
func (f *Frame) appendHeader(dst []byte) []byte {
	var prefixSize int
	if len(f.Prefix) > 0 {
		prefixSize = storedHeaderSize + len(f.Prefix)
	}

	start := len(dst)
	dst = websocket.AppendHeader(memory.Grow(dst, ws.MaxHeaderSize+prefixSize), f.Op, prefixSize+f.due)
	dst[start] |= CompressedBit
	if n := uint16(len(f.Prefix)); n > 0 {
		dst = binary.LittleEndian.AppendUint16(append(dst, 0), n)
		dst = binary.LittleEndian.AppendUint16(dst, ^n)
		dst = append(dst, f.Prefix...)
	}
	return dst
}

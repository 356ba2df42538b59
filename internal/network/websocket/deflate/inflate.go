package deflate

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/gobwas/ws/wsflate"
	"github.com/klauspost/compress/flate"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

var (
	// ErrTooBig means that the inflated message exceeds its limit.
	ErrTooBig = errors.New("inflated message exceeds the size limit")
	// ErrCorrupt means that a message has invalid DEFLATE data.
	ErrCorrupt = errors.New("invalid compressed data")
)

const (
	// flushTail is the four bytes that end the output of a flushed compressor. A compressed WebSocket message omits them.
	flushTail = "\x00\x00\xff\xff"
	// streamEnd is appended to a received message to make it a complete DEFLATE stream. It has the omitted flushTail and an empty final block.
	streamEnd = flushTail + "\x01" + flushTail
)

// MaxCompressed returns an upper bound for the compressed size of size bytes: an eighth more, as fixed codes take up to 9 bits, plus 64.
func MaxCompressed(size int) int { return size + size/8 + 64 }

// Inflater decompresses the messages of one sender. With context takeover, it keeps the end of the earlier messages, to which later ones
// may refer. The zero value is for a sender without context takeover, and keeps no state.
type Inflater struct {
	keepsWindow bool
	window      []byte // the end of the earlier messages
}

// decompressor is a reusable flate reader together with its buffered source. It replaces wsflate.Reader, which cannot reuse its flate
// reader or give it a window.
type decompressor struct {
	source *bufio.Reader
	flate  io.Reader
}

var decompressors = sync.Pool{New: func() any {
	source := bufio.NewReader(nil)
	return &decompressor{source, flate.NewReader(source)}
}}

// Inflate decompresses a message and writes its content to w, but never more than limit bytes. It returns ErrTooBig if the content exceeds
// that, ErrCorrupt for invalid data, or the error of w.
func (f *Inflater) Inflate(w io.Writer, message []byte, limit int) error {
	if len(message) == 0 {
		return nil
	}

	d := decompressors.Get().(*decompressor)
	defer decompressors.Put(d)
	d.source.Reset(io.MultiReader(bytes.NewReader(message), strings.NewReader(streamEnd)))
	defer d.source.Reset(nil)
	_ = d.flate.(flate.Resetter).Reset(d.source, f.window) // never fails

	buffer := memory.TakeBuffer(wsflate.MaxLZ77WindowSize)
	defer memory.ReturnBuffer(buffer)
	for {
		n, readErr := d.flate.Read(buffer[:wsflate.MaxLZ77WindowSize])
		if n > limit {
			return ErrTooBig
		}

		limit -= n
		f.remember(buffer[:n])
		_, err := w.Write(buffer[:n])
		if err != nil || errors.Is(readErr, io.EOF) {
			return err
		}
		if readErr != nil {
			return ErrCorrupt
		}
	}
}

// remember appends inflated bytes to the window to which the sender's later messages may refer, and drops the oldest bytes beyond its size.
// It does nothing for a sender without context takeover. p must not be larger than the window.
func (f *Inflater) remember(p []byte) {
	if f.keepsWindow {
		excess := max(0, len(f.window)+len(p)-wsflate.MaxLZ77WindowSize)
		f.window = append(slices.Delete(f.window, 0, excess), p...)
	}
}

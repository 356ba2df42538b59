package request

import (
	"net"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

const (
	// batchTime is the longest that a batch delays output.
	batchTime = time.Millisecond
	// maxBatch is the size of a full batch. With the overhead of TLS, it fits in a pooled buffer of 64 KiB.
	maxBatch = 60 << 10
)

// batchWriter collects the output of an HTTP/2 connection after a request for a file. net/http writes each response in two or three parts,
// and a page requests many files at once. No method blocks, and all are safe for concurrent use.
type batchWriter struct {
	pc      *pipe.Conn
	stream  net.Conn        // the *tls.Conn that wraps pc
	drained chan<- struct{} // Conn.drained

	mu     sync.Mutex
	isOpen bool        // output goes into buf; guarded by mu
	buf    []byte      // pooled, or nil; guarded by mu
	timer  *time.Timer // calls end; nil before the first batch; guarded by mu
}

// begin starts a batch, unless one is open.
func (b *batchWriter) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.isOpen:
	case b.timer == nil:
		b.timer = time.AfterFunc(batchTime, b.end)
	default:
		b.timer.Reset(batchTime)
	}
	b.isOpen = true
}

// end sends the open batch, if there is one.
func (b *batchWriter) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isOpen {
		b.isOpen = false
		b.timer.Stop()
		b.flushLocked()
		// A concurrent Conn.Write may have seen the batch as pending, and pc reports nothing if the kernel accepts it all.
		chans.Wake(b.drained)
	}
}

func (b *batchWriter) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.buf)+len(p) > maxBatch {
		b.flushLocked()
	}
	if !b.isOpen || len(p) > maxBatch {
		return b.pc.WriteLayered(b.stream, p)
	}
	if b.buf == nil {
		b.buf = memory.TakeBuffer(maxBatch)
	}
	b.buf = append(b.buf, p...)
	return len(p), nil
}

func (b *batchWriter) flushLocked() {
	if b.buf != nil {
		_, _ = b.pc.WriteLayered(b.stream, b.buf) // a failure ends the connection's reads and later writes
		memory.ReturnBuffer(b.buf)
		b.buf = nil
	}
}

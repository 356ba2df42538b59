package pipe

import (
	"errors"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/internal/network/loop"
)

// ErrSlow means that the peer read too slowly and exceeded a limit in [Options].
var ErrSlow = errors.New("pipe: peer is reading too slowly")

// ErrMemory means that the connection was closed to free memory, because its budget was exhausted.
var ErrMemory = errors.New("pipe: connection closed because the memory budget is exhausted")

// Options limits how much data a Conn buffers for a slow peer, for how long, and against which memory budget.
type Options struct {
	// MaxPending is the maximum number of bytes that the Conn buffers while the kernel's send buffer is full. Exceeding it
	// closes the Conn with ErrSlow. Values above 2 GiB are capped. A single Write can be larger, as long as its buffered
	// remainder fits.
	MaxPending int
	// WriteTimeout is the timeout for a write that makes no progress. Exceeding it closes the Conn with ErrSlow.
	WriteTimeout time.Duration
	// MaxDelay, if positive, is the timeout for a peer to read a Writer's backlog. A peer that takes longer is disconnected.
	// Large messages extend the timeout. With MaxDelay set, a Writer delays new bytes until the Conn has drained.
	MaxDelay time.Duration
	// Budget limits the memory of all connections that share it. Nil means unlimited.
	Budget *memory.Budget
}

const (
	defaultMaxPending   = 1 << 20
	defaultWriteTimeout = 10 * time.Second
)

// Conn is a net.Conn with a non-blocking Write. It queues what the kernel does not accept at once, and closes if the peer reads too slowly.
// It is safe for concurrent use, and concurrent writes are never interleaved.
type Conn struct {
	net.Conn
	raw       syscall.RawConn       // nil if the underlying connection has no file descriptor
	writeFunc func(fd uintptr) bool // writeSocket, bound once so that a write allocates nothing; nil if raw is
	socket    *loop.Socket          // the underlying connection after EnterLoop, or nil
	simulated *netsim.Conn          // nil without Simulate

	// out and outErr are the argument and result of writeSocket. They are owned by the goroutine that set c.writing.
	out    []byte
	outErr syscall.Errno

	queued     atomic.Int64 // bytes waiting in the Conn
	backlogged atomic.Int64 // bytes waiting in the Writer's backlog

	account memory.Account // pays for the large buffers of the Conn, its Reader and its Writer; closed with the Conn

	mu           sync.Mutex  // guards the fields below, unless noted otherwise
	pending      []byte      // bytes that no goroutine has begun to write; nil unless writing is set
	onDrained    func()      // the callback of OnDrained or of a paused Writer, or nil
	err          error       // why the Conn has closed; nil while it is open
	linger       *time.Timer // closes the Conn after CloseAfterFlush; nil before that and after the close
	maxPending   int32       // MaxPending, which is the limit of queued
	writeTimeout int32       // Options.WriteTimeout in milliseconds
	maxDelay     int32       // MaxDelay in milliseconds; constant while a Writer is in use

	// The reading goroutine owns the next five fields.
	slots     *overload.Slots // the argument of the last TakeSlot, or nil
	slot      overload.Slot   // 0 unless the reader holds one of slots
	rawFD     int32           // descriptor for non-blocking reads during a Reader's callback, or -1
	peeked    int16           // the byte that PeekByte consumed, or -1
	shortRead bool            // the last non-blocking read emptied the socket

	waitWritable bool // makes writeSocket wait for space; owned by the writing goroutine
	writing      bool // a goroutine is writing to the socket
	closing      bool // CloseAfterFlush was called
}

// NewConn wraps nc in a Conn with the given options. MaxPending defaults to 1 MiB and WriteTimeout to 10 s. With MaxDelay, it also
// caps the unsent bytes in the kernel. If nc has no file descriptor, a background goroutine does all writing.
func NewConn(nc net.Conn, opt Options) *Conn {
	c := &Conn{Conn: nc, rawFD: -1, peeked: -1}
	c.account.Open(opt.Budget)
	c.SetLimits(opt)
	if sc, ok := nc.(syscall.Conn); ok && rawSockets {
		if raw, err := sc.SyscallConn(); err == nil {
			c.raw = raw
			c.writeFunc = c.writeSocket
		}
	}
	if c.maxDelay > 0 {
		c.limitUnsent()
	}
	return c
}

// SetLimits replaces MaxPending, WriteTimeout and MaxDelay, but not the Budget, for a connection that changes its purpose. MaxPending
// defaults to 1 MiB and WriteTimeout to 10 s. No Writer may be in use.
func (c *Conn) SetLimits(opt Options) {
	if opt.MaxPending <= 0 {
		opt.MaxPending = defaultMaxPending
	}
	if opt.WriteTimeout <= 0 {
		opt.WriteTimeout = defaultWriteTimeout
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.maxDelay = int32(min(opt.MaxDelay.Milliseconds(), math.MaxInt32))
	c.maxPending = int32(min(opt.MaxPending, math.MaxInt32))
	c.writeTimeout = int32(min(max(opt.WriteTimeout, time.Millisecond).Milliseconds(), math.MaxInt32))
}

// Base returns the Conn underneath c, or nil if there is none. It unwraps every layer with a NetConn method, such as
// *tls.Conn.
func Base(c net.Conn) *Conn {
	for {
		switch t := c.(type) {
		case *Conn:
			return t
		case interface{ NetConn() net.Conn }:
			c = t.NetConn()
		default:
			return nil
		}
	}
}

const maxTLSRecord = 16 << 10

// enqueueAndUnlock queues a copy of p, charges it to the budget, starts the drain goroutine if needed, and unlocks c.mu. On success it
// returns total, the size of the caller's whole write. It fails if the Conn is closed, and closes it with ErrSlow if p exceeds MaxPending
// together with the queued bytes.
func (c *Conn) enqueueAndUnlock(p []byte, total int) (int, error) {
	if c.err != nil {
		defer c.mu.Unlock()
		return 0, c.err
	}
	if c.queued.Load()+int64(len(p)) > int64(c.maxPending) {
		c.mu.Unlock()
		c.fail(ErrSlow)
		return 0, ErrSlow
	}

	c.queued.Add(int64(len(p)))
	before := chargedSize(c.pending)
	if c.writing {
		c.pending = append(memory.Grow(c.pending, len(p)), p...)
		c.Charge(chargedSize(c.pending) - before)
		c.mu.Unlock()
		return total, nil
	}

	// Put the unwritten bytes in p at the front of the queue, ahead of those that other goroutines queued during the system call.
	if len(p) > 0 {
		joined := append(memory.TakeBuffer(len(p)+len(c.pending)), p...)
		joined = append(joined, c.pending...)
		memory.ReturnBuffer(c.pending)
		c.pending = joined
		c.Charge(chargedSize(c.pending) - before)
	}
	c.writing = true
	c.mu.Unlock()
	go c.drain()
	return total, nil
}

// Charge counts n more bytes against the connection's budget. A negative n releases bytes. If the charge exceeds the budget, those that use
// the most are evicted, which may close this connection with ErrMemory.
func (c *Conn) Charge(n int) { c.account.Charge((*accountOwner)(c), n) }

// SetConsumer sets the consumer against whom the connection's memory counts.
func (c *Conn) SetConsumer(consumer ratelimit.Consumer) { c.account.SetConsumer(consumer) }

// Consumer returns the consumer against whom the connection's memory counts.
func (c *Conn) Consumer() ratelimit.Consumer { return c.account.Consumer() }

// accountOwner adapts a Conn to memory.Owner, so that the memory budget can read its backlog and evict it. Only the budget may use it.
type accountOwner Conn

func (c *accountOwner) Backlog() int64 { return c.backlogged.Load() }
func (c *accountOwner) Evict()         { _ = (*Conn)(c).fail(ErrMemory) }

// maxUncharged is the capacity of the largest buffer that does not count against the budget.
const maxUncharged = 64 << 10

// chargedSize returns how many bytes b counts against the budget: its capacity, or 0 if that is at most maxUncharged.
func chargedSize(b []byte) int {
	if cap(b) <= maxUncharged {
		return 0
	}
	return cap(b)
}

// drain writes pending bytes until there are none, and closes the Conn if a write fails. At the end, it half-closes a Conn that is closing,
// and calls the onDrained callback. No other goroutine writes to the socket while drain runs.
func (c *Conn) drain() {
	for {
		c.mu.Lock()
		if c.err != nil || len(c.pending) == 0 {
			c.writing = false
			finish := c.err == nil && c.closing
			drained := c.onDrained
			c.mu.Unlock()
			if finish {
				c.closeWrite()
			}
			if drained != nil {
				drained()
			}
			return
		}

		out := c.pending
		timeout := time.Duration(c.writeTimeout) * time.Millisecond
		simulated := c.simulated
		c.pending = nil
		c.mu.Unlock()

		err := c.writeAll(out, timeout, simulated)
		c.Charge(-chargedSize(out))
		memory.ReturnBuffer(out)
		if err != nil {
			c.fail(err)
			return
		}
	}
}

// writeAll writes all of p, to the socket or through an active simulated network, and subtracts it from the queued bytes. It blocks
// meanwhile, and returns ErrSlow if the peer reads nothing for timeout.
func (c *Conn) writeAll(p []byte, timeout time.Duration, simulated *netsim.Conn) error {
	to := c.Conn
	isSocket := c.raw != nil
	if simulated.IsActive() {
		to = simulated
		isSocket = false
	}
	defer func() {
		_ = to.SetWriteDeadline(time.Time{})
		c.queued.Add(-int64(len(p))) // p is empty unless the write failed
	}()

	for len(p) > 0 {
		if err := to.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		var n int
		var err error
		if isSocket {
			var rest []byte
			rest, err = c.tryWrite(p, true)
			n = len(p) - len(rest)
		} else {
			n, err = to.Write(p)
		}

		p = p[n:]
		c.queued.Add(-int64(n))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			// A peer that has read anything within the timeout gets a new deadline.
			if n > 0 {
				continue
			}
			return ErrSlow
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// OnDrained registers f to run whenever queued bytes have all been written, and when the Conn closes, but not after a write that the kernel
// accepts at once. It replaces any earlier callback. f must not block.
func (c *Conn) OnDrained(f func()) {
	c.mu.Lock()
	c.onDrained = f
	c.mu.Unlock()
}

// Err returns the error that closed the Conn, or nil while it is open.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// KeepAlive enables TCP keepalive with the given interval and probe count. It ignores non-TCP connections, and must precede EnterLoop.
func (c *Conn) KeepAlive(interval time.Duration, count int) {
	if tc, ok := c.Conn.(*net.TCPConn); ok {
		_ = tc.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: interval, Interval: interval, Count: count})
	}
}

// SetWriteDeadline does nothing, because Write never blocks. Options.WriteTimeout serves as the timeout for queued bytes.
func (c *Conn) SetWriteDeadline(time.Time) error { return nil }

// SetDeadline sets only the read deadline.
func (c *Conn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

// Close closes the connection immediately, discards pending bytes, calls any OnDrained callback, and returns its memory to the budget.
func (c *Conn) Close() error { return c.fail(net.ErrClosed) }

func (c *Conn) fail(cause error) error {
	c.mu.Lock()
	if c.err == nil {
		c.err = cause
	}
	nc := c.Stream()
	linger := c.linger
	drained := c.onDrained
	c.linger = nil
	c.queued.Add(-int64(len(c.pending)))
	memory.ReturnBuffer(c.pending)
	c.pending = nil
	c.mu.Unlock()

	if linger != nil {
		linger.Stop()
	}
	err := nc.Close()
	if drained != nil {
		drained() // lets a paused Writer see the error
	}
	c.account.Close()
	return err
}

// CloseAfterFlush rejects further writes, sends the pending bytes, and then half-closes the connection. The caller should
// read until an error occurs and then call Close.
//
// If the peer has received everything but does not close its end, the Conn closes itself after linger. The Conn also closes
// if the peer reads nothing for Options.WriteTimeout. A Conn without a file descriptor cannot confirm delivery, so it waits for
// WriteTimeout instead of linger.
func (c *Conn) CloseAfterFlush(linger time.Duration) {
	c.mu.Lock()
	if c.err != nil || c.closing {
		c.mu.Unlock()
		return
	}

	c.closing = true
	c.startLingerTimerLocked(linger, math.MaxInt, 0)
	busy := c.writing
	c.mu.Unlock()
	if !busy {
		c.closeWrite()
	}
}

// startLingerTimerLocked starts a timer that closes the Conn after linger. While bytes are undelivered, the timer restarts instead, until
// the peer has made no progress for WriteTimeout. lastUndelivered is the number of undelivered bytes at the previous check, and idle is the
// time without progress.
func (c *Conn) startLingerTimerLocked(linger time.Duration, lastUndelivered int, idle time.Duration) {
	c.linger = time.AfterFunc(linger, func() {
		left := c.Undelivered()
		if c.raw == nil {
			left++ // delivery cannot be confirmed without a socket
		}
		idle += linger
		if left < lastUndelivered {
			idle = 0
		}

		c.mu.Lock()
		if c.err == nil && left > 0 && idle < time.Duration(c.writeTimeout)*time.Millisecond {
			c.startLingerTimerLocked(linger, left, idle)
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
		_ = c.Close()
	})
}

// closeWrite half-closes the connection, or closes it fully if half-closing is unsupported.
func (c *Conn) closeWrite() {
	if half, ok := c.Stream().(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
		return
	}
	_ = c.Close()
}

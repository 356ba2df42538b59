package pipe

import (
	"net"

	"github.com/trunkline-edge/trunkline/internal/network/loop"
)

// EnterLoop moves the connection's socket into a group of event loops, which then run its reader. It returns false and changes nothing
// if it cannot, as for a connection that is not TCP or has pending bytes. Until EnterLoop returns, other goroutines may only call Close.
func (c *Conn) EnterLoop(g *loop.Group) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	tc, isTCP := c.Conn.(*net.TCPConn)
	if g == nil || !isTCP || c.writing || c.err != nil || c.simulated.IsActive() {
		return false
	}

	socket := g.Adopt(tc)
	if socket == nil {
		return false
	}

	c.Conn = socket
	c.socket = socket
	c.simulated = c.simulated.Rewrap(socket)
	c.raw, _ = socket.SyscallConn() // it cannot fail
	return true
}

// InLoop reports whether the connection's socket belongs to a group of event loops, after a successful EnterLoop.
func (c *Conn) InLoop() bool { return c.socket != nil }

// LeaveLoop moves the event loop that is running the connection's reader, if any, to a new goroutine, so that the reader may block or
// take long. It must precede any such work.
func (c *Conn) LeaveLoop() {
	if c.socket != nil {
		c.socket.LeaveLoop()
	}
}

// FlushAfterTurn flushes f after the other readers of the loop's turn have queued their messages, or at once outside a loop. Only the
// connection's reader may call it, after it has queued size bytes.
func (c *Conn) FlushAfterTurn(f loop.Flusher, size int) {
	if c.socket != nil {
		c.socket.FlushAfterTurn(f, size)
	} else {
		f.Flush()
	}
}

// TryFill reads until n bytes are buffered and returns the buffered bytes, like Fill, but returns ErrWouldBlock instead of waiting. It
// requires [Conn.InLoop]. On an active simulated network, it leaves the loop and waits.
func (rd *Reader) TryFill(n int) ([]byte, error) {
	rd.noWait = true
	b, err := rd.Fill(n)
	rd.noWait = false
	return b, err
}

// Park calls resume once, when the connection has input, ends, is closed or reaches its read deadline. It may also do so for no reason.
// From the call of Park on, the Reader belongs to resume.
//
// Call Park only after TryFill has returned ErrWouldBlock, which shows that TLS has no record left. If Park returns false, resume is
// never called, and the caller must read again.
func (rd *Reader) Park(resume func()) bool { return rd.base.socket.Park(resume) }

// readSocket does one non-blocking read, and returns ErrWouldBlock if no data is available. For a socket in an event loop, it skips the
// system call if no input has arrived, and marks the socket as still readable after a read that fills p.
func (c *Conn) readSocket(fd int, p []byte) (int, error) {
	if c.socket == nil {
		return readSocket(fd, p)
	}
	if !c.socket.TakeInput() {
		return 0, ErrWouldBlock
	}
	n, err := readSocket(fd, p)
	if n == len(p) {
		c.socket.ExpectInput()
	}
	return n, err
}

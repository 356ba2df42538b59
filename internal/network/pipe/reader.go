package pipe

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
)

// Reader reads from a connection into a pooled buffer, and returns the buffer to the pool once all bytes are consumed. A
// Reader is not safe for concurrent use.
//
// Waiting without a buffer requires a [Conn] over a socket, or over a connection with an Await() error method. On other
// connections the Reader keeps its buffer while it waits.
type Reader struct {
	c        net.Conn              // a Conn, a layer over one, or any other connection; constant
	base     *Conn                 // nil if the connection has no file descriptor
	conn     *Conn                 // the Conn underneath c, or nil; it has the slot, and is charged when the buffer grows
	readFunc func(fd uintptr) bool // readPlain or readTLS; nil if base is
	buf      []byte                // pooled; nil while the Reader is idle
	r, w     int                   // the unread bytes are buf[r:w]
	size     int                   // the least capacity of a new buffer
	need     int                   // number of bytes that Fill is waiting for
	charged  int                   // buffer bytes that currently count against the budget
	err      error                 // what the last call of readFunc has failed with, or nil
	noWait   bool                  // Fill runs for TryFill
}

// NewReader returns a Reader on c with buffers of at least size bytes.
func NewReader(c net.Conn, size int) *Reader {
	base := Base(c)
	rd := &Reader{c: c, size: size, conn: base}
	if base != nil && base.raw != nil {
		rd.base = base
		rd.readFunc = rd.readPlain
		if c != net.Conn(base) {
			rd.readFunc = rd.readTLS
		}
	}
	return rd
}

// Unread inserts a copy of p before the unread bytes.
func (rd *Reader) Unread(p []byte) {
	if len(p) == 0 {
		return
	}
	old := rd.Buffered()
	b := append(append(memory.TakeBuffer(max(rd.size, len(p)+len(old))), p...), old...)
	memory.ReturnBuffer(rd.buf)
	rd.r, rd.w = 0, len(b)
	rd.buf = b[:cap(b)]
}

// Sibling returns an empty Reader on the same connection. Only one of the two may call Fill at a time.
func (rd *Reader) Sibling() *Reader { return NewReader(rd.c, rd.size) }

// Append adds a copy of p after the unread bytes, as if it had come from the connection.
func (rd *Reader) Append(p []byte) {
	rd.need = rd.w - rd.r + len(p)
	for len(p) > 0 {
		rd.makeSpace()
		n := copy(rd.buf[rd.w:], p)
		rd.w = rd.w + n
		p = p[n:]
	}
}

// Truncate drops all but the first n unread bytes. Unlike Discard, it never recycles the buffer, so slices of it stay valid.
func (rd *Reader) Truncate(n int) { rd.w = rd.r + n }

// readBlocking reads once into the buffer, from a connection without a file descriptor or from its simulated network. It first leaves any
// event loop. If the Reader is idle and the connection has an Await method, it waits there before it takes a buffer.
func (rd *Reader) readBlocking() error {
	if rd.base != nil {
		rd.base.LeaveLoop()
	}
	if c, ok := rd.c.(*Conn); ok && rd.buf == nil && c.peeked < 0 && !c.simulated.IsActive() {
		if waiter, ok := c.Conn.(interface{ Await() error }); ok {
			if err := waiter.Await(); err != nil {
				return err
			}
		}
	}

	rd.makeSpace()
	n, err := rd.c.Read(rd.buf[rd.w:])
	rd.w += n
	if n > 0 {
		return nil
	}
	return err
}

func (rd *Reader) fillError(err error) ([]byte, error) {
	if rd.r == rd.w {
		rd.Close()
	} else if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return rd.Buffered(), err
}

// PeekByte waits for the connection's first byte, and returns the byte without consuming it. Call PeekByte from the reading
// goroutine, before using a Reader.
func (c *Conn) PeekByte() (_ byte, failed error) {
	if c.peeked >= 0 {
		return byte(c.peeked), nil
	}

	hadSlot := c.ReleaseSlot()
	if hadSlot {
		defer c.retakeSlot(&failed)
	}

	var b [1]byte
	if c.raw == nil {
		if _, err := io.ReadFull(c.Conn, b[:]); err != nil {
			return 0, err
		}
		c.peeked = int16(b[0])
		return b[0], nil
	}

	var n int
	var peekErr error
	err := c.raw.Read(func(fd uintptr) bool {
		for {
			n, peekErr = peekFD(int(fd), b[:])
			if peekErr != syscall.EINTR {
				return peekErr != syscall.EAGAIN
			}
		}
	})

	switch {
	case err != nil:
		return 0, err
	case peekErr != nil:
		return 0, os.NewSyscallError("recvfrom", peekErr)
	case n == 0:
		return 0, io.EOF
	}
	return b[0], nil
}

// IsTLS reports whether a connection that starts with the given byte uses TLS, whose handshake record begins with 0x16.
func IsTLS(first byte) bool { return first == 0x16 }

// TakeSlot waits for one of the overload slots, which limit the work of admitting clients, and keeps it for the goroutine that reads the
// connection. That goroutine gives the slot up during each read, so a client that sends nothing uses none.
func (c *Conn) TakeSlot(slots *overload.Slots) {
	c.slots = slots
	c.slot = slots.Take()
}

// ReleaseSlot gives back the overload slot that TakeSlot has taken for the connection, and reports whether there was one. Only the
// goroutine that reads the connection may call it.
func (c *Conn) ReleaseSlot() (hadSlot bool) {
	if c.slot == 0 {
		return false
	}
	c.slots.Release(c.slot)
	c.slot = 0
	return true
}

// retakeSlot takes a slot again after a read for which it was released. After a failed read it takes none, because only a close follows.
func (c *Conn) retakeSlot(readErr *error) {
	if *readErr == nil {
		c.TakeSlot(c.slots)
	}
}

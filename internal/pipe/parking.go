package pipe

import (
	"sync"
	"time"
)

// Parking lets connections wait for input without a goroutine each. It only starts their readers, so a reader that blocks
// cannot delay another one. The zero value is ready to use.
type Parking struct {
	mu     sync.Mutex // taken after Conn.mu
	poller *poller    // nil until the first connection parks
	parked map[int32]parkedConn
	closed bool
	done   sync.WaitGroup
}

type parkedConn struct {
	conn   *Conn
	resume func()
}

// CanPark reports whether the system and the connection support [Reader.TryFill] and [Reader.Park].
func (rd *Reader) CanPark() bool { return canPoll && rd.base != nil }

// TryFill is like Fill, but returns ErrWouldBlock instead of waiting. It requires CanPark.
func (rd *Reader) TryFill(n int) ([]byte, error) {
	rd.noWait = true
	b, err := rd.Fill(n)
	rd.noWait = false
	return b, err
}

// Park calls resume once, in a new goroutine, when the connection has input, ends, is closed or gets a read deadline. It may also
// do so for no reason. From the call of Park on, the Reader belongs to that goroutine.
//
// Call Park only after TryFill has returned ErrWouldBlock, which shows that TLS has no record left. If Park returns false, resume is
// never called, and the caller must wait in Fill.
func (rd *Reader) Park(p *Parking, resume func()) (parked bool) {
	c := rd.base
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.hasDeadline {
		return false
	}
	_ = c.raw.Control(func(fd uintptr) { parked = p.add(int32(fd), parkedConn{c, resume}) })
	if parked {
		c.parking = p
	}
	return parked
}

// SetReadDeadline sets the deadline for reads, and resumes a parked reader so that it observes the deadline.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.hasDeadline = !t.IsZero()
	c.mu.Unlock()
	err := c.Conn.SetReadDeadline(t)
	c.unpark()
	return err
}

// unpark resumes the reader if it is parked. It must run before the socket is closed.
func (c *Conn) unpark() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.parking; p != nil {
		c.parking = nil
		_ = c.raw.Control(func(fd uintptr) { go p.remove(int32(fd))() })
	}
}

func (p *Parking) add(fd int32, entry parkedConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	if p.poller == nil {
		opened, err := newPoller()
		if err != nil {
			return false
		}
		p.poller, p.parked = opened, make(map[int32]parkedConn)
		p.done.Go(func() { opened.run(p.wake) })
	}
	if p.poller.add(fd) != nil {
		return false
	}
	p.parked[fd] = entry
	return true
}

func (p *Parking) remove(fd int32) (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	resume = p.parked[fd].resume
	delete(p.parked, fd)
	p.poller.remove(fd)
	return resume
}

// wake handles an event. The descriptor may by now belong to another connection, whose reader then finds nothing and parks again.
func (p *Parking) wake(fd int32) {
	p.mu.Lock()
	c := p.parked[fd].conn
	p.mu.Unlock()
	if c != nil {
		c.unpark()
	}
}

// Len returns the number of parked connections.
func (p *Parking) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.parked)
}

// Close ends the Parking's goroutine and waits for it. Call it after closing the connections. Later calls of Park return false.
func (p *Parking) Close() {
	p.mu.Lock()
	p.closed = true
	opened := p.poller
	p.mu.Unlock()
	if opened != nil {
		opened.close()
	}
	p.done.Wait()
}

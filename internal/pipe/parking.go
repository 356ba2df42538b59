package pipe

import (
	"sync"
	"sync/atomic"
	"time"
)

// Parking lets connections wait for input without a goroutine each. It only starts their readers, so a reader that blocks
// cannot delay another one. The zero value is ready to use.
//
// A connection stays registered with the poller while its reader runs, so that parking it again takes no system call. An event
// in that time ends the registration, and the next Park reports whatever input is left.
type Parking struct {
	mu     sync.Mutex // taken after Conn.mu
	poller *poller    // nil until the first connection parks
	conns  map[int32]*Conn
	closed atomic.Bool
	parked atomic.Int64
	done   sync.WaitGroup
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
	if c.err != nil || c.hasDeadline || p.closed.Load() {
		return false
	}
	if c.parking == nil {
		_ = c.raw.Control(func(fd uintptr) { p.add(int32(fd), c) })
	}
	if parked = c.parking != nil; parked {
		c.resume, rd.wasParked = resume, true
		p.parked.Add(1)
	}
	return parked
}

// SetReadDeadline sets the deadline for reads, and resumes a parked reader so that it observes the deadline.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.hasDeadline = !t.IsZero()
	c.mu.Unlock()
	err := c.Conn.SetReadDeadline(t)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resumeLocked()
	return err
}

// resumeLocked starts the reader, and reports whether it was parked.
func (c *Conn) resumeLocked() (wasParked bool) {
	if wasParked = c.resume != nil; wasParked {
		c.parking.parked.Add(-1)
		go c.resume()
		c.resume = nil
	}
	return wasParked
}

// leaveParking resumes a parked reader, and ends the registration. It must run before the socket is closed.
func (c *Conn) leaveParking() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resumeLocked()
	c.unregisterLocked()
}

func (c *Conn) unregisterLocked() {
	if p := c.parking; p != nil {
		c.parking = nil
		_ = c.raw.Control(func(fd uintptr) { p.remove(int32(fd)) })
	}
}

// add sets c.parking if it succeeds. The caller holds c.mu.
func (p *Parking) add(fd int32, c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed.Load() {
		return
	}
	if p.poller == nil {
		opened, err := newPoller()
		if err != nil {
			return
		}
		p.poller, p.conns = opened, make(map[int32]*Conn)
		p.done.Go(func() { opened.run(p.wake) })
	}
	if p.poller.add(fd) == nil {
		p.conns[fd], c.parking = c, p
	}
}

func (p *Parking) remove(fd int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, fd)
	p.poller.remove(fd)
}

// wake handles an event. The descriptor may by now belong to another connection, whose reader then finds nothing and parks again.
func (p *Parking) wake(fd int32) {
	p.mu.Lock()
	c := p.conns[fd]
	p.mu.Unlock()
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.resumeLocked() { // the reader may have missed this input, and be about to park
		c.unregisterLocked()
	}
}

// Len returns the number of parked connections.
func (p *Parking) Len() int { return int(p.parked.Load()) }

// Close ends the Parking's goroutine and waits for it. Call it after closing the connections. Later calls of Park return false.
func (p *Parking) Close() {
	p.mu.Lock()
	p.closed.Store(true)
	opened := p.poller
	p.mu.Unlock()
	if opened != nil {
		opened.close()
	}
	p.done.Wait()
}

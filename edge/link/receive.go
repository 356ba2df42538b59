package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/trunkline-edge/trunkline/internal/memory"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file implements the receiving side of a link. It parses records into items, and passes the items to the flows'
// receivers.

// readLoop dispatches items to flows until the stream ends. The reader of the main lane then ends the flows.
func (s *stream) readLoop(context.Context) {
	err := s.readItems()
	switch {
	case s.lane == mainLane:
		s.link.endFlows(err)
		s.link.memory.close()
	case !s.isSpare():
		s.link.lanes.refuseFrames(err)
		s.link.flushReceivers()
	}
}

// readItems returns the error that ends the stream. It keeps a buffer only while it has a part of an item.
func (s *stream) readItems() (err error) {
	var buf []byte
	defer func() { memory.ReturnBuffer(buf) }()
	for {
		buf, err = s.read(buf)
		if err != nil {
			return err
		}
		used, err := s.handleInOrder(buf)
		if err != nil {
			return err
		}
		buf = buf[:copy(buf, buf[used:])]
		if len(buf) == 0 {
			memory.ReturnBuffer(buf)
			buf = nil
		}
	}
}

// handleInOrder handles the complete items in b and returns their total size. It waits for other lanes where an item says so.
func (s *stream) handleInOrder(b []byte) (used int, err error) {
	for {
		n, after, err := s.handleItems(b[used:])
		if err != nil {
			s.links.stats.Faults.Add(1)
			s.links.deps.Log.Warn("closing link after malformed data", "peer", uint64(s.peer), "link", s.number, "err", err)
			s.fail(err)
			return used, err
		}
		used += n
		s.handled.Add(uint64(n))
		s.progress.Broadcast()
		if after == (position{}) {
			return used, nil
		}
		reached := s.await(after)
		if !reached {
			return used, s.endError()
		}
	}
}

// await blocks until another lane's reader has handled p, and returns false if s ends first. Lanes cannot wait for each other in a
// circle, because the peer had queued p before the item that names it.
func (s *stream) await(p position) bool {
	other := s.link.findLane(p.lane)
	if other == nil {
		if !s.link.isEnding() {
			return true // the lane was closed after its last item
		}
		<-s.done
		return false
	}
	for next := other.progress.Next(); other.handled.Load() < p.offset; next = other.progress.Next() {
		s.link.flushReceivers()
		select {
		case <-next:
		case <-s.done:
			return false
		}
	}
	return true
}

// isEnding reports whether the link's lanes may close before they have delivered everything.
func (l *link) isEnding() bool { return l.s.links.ctx.Err() != nil || l.s.endError() != nil }

// read appends the peer's data to buf, within its capacity. If buf is nil, read takes a pooled buffer once there is data. While the
// stream is disconnected, read waits for a new connection.
func (s *stream) read(buf []byte) ([]byte, error) {
	for {
		c, err := s.beginRead()
		if err != nil {
			return buf, err
		}
		data, err := s.awaitData(c)
		if err == nil {
			buf = s.takeData(c, buf, data) // must precede endRead, so that detach sees the final count
		}
		s.endRead(c)
		switch {
		case err == nil:
			return buf, nil
		case errors.Is(err, errPeerClosed):
			s.fail(io.EOF)
			return buf, io.EOF
		default:
			s.dropConn(c, err)
		}
	}
}

// takeData moves as much of data to buf as fits.
func (s *stream) takeData(c *connection, buf, data []byte) []byte {
	if buf == nil {
		buf = memory.TakeBuffer(itemBufferSize)
	}
	n := min(len(data), cap(buf)-len(buf))
	buf = append(buf, data[:n]...)
	c.r.Discard(n)
	c.dataRemaining -= n
	s.counts.bytesIn.Add(uint64(n))
	s.recordReceived(n)
	return buf
}

// beginRead waits for a connection and marks it as in use by read.
func (s *stream) beginRead() (*connection, error) {
	for {
		s.mu.Lock()
		c := s.conn
		changed := s.connChanged.Next()
		err := s.err
		if err == nil && c != nil {
			s.reading = c
		}
		s.mu.Unlock()
		switch {
		case err != nil:
			return nil, err
		case c != nil:
			return c, nil
		}
		s.link.flushReceivers()
		select {
		case <-changed:
		case <-s.done:
		}
	}
}

func (s *stream) endRead(c *connection) {
	s.mu.Lock()
	if s.reading == c {
		s.reading = nil
	}
	s.mu.Unlock()
	s.readDone.Broadcast()
}

// awaitData handles control records until it finds data, and returns the buffered part of that record.
func (s *stream) awaitData(c *connection) ([]byte, error) {
	for c.dataRemaining == 0 {
		head, err := s.fill(c, recordHeaderSize)
		if err != nil {
			return nil, err
		}
		kind, n, err := parseRecordHeader(head)
		if err != nil {
			s.links.stats.Refused.Add(1)
			return nil, err
		}
		c.r.Discard(recordHeaderSize)
		c.gotRecord.Store(true)
		s.counts.bytesIn.Add(recordHeaderSize)
		switch kind {
		case kindData:
			c.dataRemaining = n
		case kindAck:
			b, err := s.fill(c, 8)
			if err != nil {
				return nil, err
			}
			if err := s.handleAck(binary.BigEndian.Uint64(b)); err != nil {
				s.links.stats.Refused.Add(1)
				return nil, err
			}
			c.r.Discard(8)
			s.counts.bytesIn.Add(8)
		case kindPing:
			if s.received.Load() != s.ackSent.Load() {
				s.wakeWriter() // acknowledge immediately
			}
		case kindEnd:
			return nil, errPeerClosed
		}
	}
	b, err := s.fill(c, 1)
	if err != nil {
		return nil, err
	}
	return b[:min(len(b), c.dataRemaining)], nil
}

// parseRecordHeader validates a record header and returns its kind and payload length.
func parseRecordHeader(b []byte) (kind byte, n int, err error) {
	kind = b[0]
	n = int(b[1])<<16 | int(b[2])<<8 | int(b[3])
	switch {
	case kind == kindData && n > 0 && n <= maxRecord, kind == kindAck && n == 8, (kind == kindPing || kind == kindEnd) && n == 0:
		return kind, n, nil
	}
	return 0, 0, fmt.Errorf("%w: invalid record header (kind %d, length %d)", errProtocol, kind, n)
}

// fill waits until at least n bytes are buffered, and returns all buffered bytes. Before it blocks, it flushes the flows'
// receivers, and sends an acknowledgement if much input is still unacknowledged.
func (s *stream) fill(c *connection, n int) ([]byte, error) {
	if b := c.r.Buffered(); len(b) >= n {
		return b, nil
	}
	s.link.flushReceivers()
	if sent := s.ackSent.Load(); s.received.Load()-sent >= uint64(min(ackBytes, s.links.cfg.Ring/4)) {
		s.flush(false)
	}
	s.extendDeadline(c)
	return c.r.Fill(n)
}

// recordReceived counts n received bytes and schedules their acknowledgement.
func (s *stream) recordReceived(n int) {
	received := s.received.Add(uint64(n))
	if received-s.ackSent.Load() == uint64(n) { // the first unacknowledged bytes
		s.ackTimer.Reset(s.links.cfg.AckDelay)
	}
}

// handleAck frees acknowledged bytes and wakes paused flows.
func (s *stream) handleAck(to uint64) error {
	s.mu.Lock()
	if to < s.out.acked || to > s.sent {
		defer s.mu.Unlock()
		return fmt.Errorf("%w: peer acknowledged position %d, want %d to %d", errProtocol, to, s.out.acked, s.sent)
	}
	s.out.ack(to)
	s.link.memory.review()
	s.ringChangedLocked()
	s.mu.Unlock()
	s.link.s.wakeFlows()
	return nil
}

// handleItems handles the complete items in b and returns their total size. It stops behind an itemAfter, and returns the position
// that this names. It converts a panic to an error.
func (s *stream) handleItems(b []byte) (used int, after position, err error) {
	l := s.link
	l.handling.take()
	defer l.handling.release()
	defer func() {
		if p := recover(); p != nil {
			err = l.logPanic("a link", p)
		}
	}()
	for after == (position{}) && len(b)-used >= itemHeaderSize {
		rest := b[used:]
		kind, n, err := parseItemHeader(rest)
		if err != nil || len(rest) < itemHeaderSize+n {
			return used, after, err
		}
		body := rest[itemHeaderSize : itemHeaderSize+n]
		if kind == itemAfter {
			after = position{laneID(binary.BigEndian.Uint64(body)), binary.BigEndian.Uint64(body[8:])}
		} else if err := s.handleItem(kind, binary.BigEndian.Uint32(rest[4:]), body); err != nil {
			return used, after, err
		}
		used += itemHeaderSize + n
	}
	return used, after, nil
}

// parseItemHeader validates an item header and returns its kind and payload length.
func parseItemHeader(b []byte) (kind byte, n int, err error) {
	kind = b[0]
	n = int(b[1])<<16 | int(b[2])<<8 | int(b[3])
	switch {
	case kind == itemOpen && n == openSize, kind == itemFrames && n > 0 && n <= maxBatchSize,
		kind == itemClosed && n == 1, kind == itemNotice && n <= MaxNotice, kind == itemAfter && n == afterSize,
		kind == itemRoundTrip && n == roundTripSize, kind == itemDemand && n == 1, kind == itemRetire && n == 0:
		return kind, n, nil
	}
	return 0, 0, fmt.Errorf("%w: invalid item header (kind %d, length %d)", errProtocol, kind, n)
}

// mayReceive reports whether an item of the given kind belongs on this stream, and at this end.
func (s *stream) mayReceive(kind byte) bool {
	switch {
	case kind == itemFrames:
		return true
	case s.lane != mainLane:
		return kind == itemRetire
	case kind == itemRoundTrip:
		return !s.outgoing
	case kind == itemDemand:
		return s.outgoing
	}
	return kind != itemRetire
}

func (s *stream) handleItem(kind byte, id uint32, body []byte) error {
	if !s.mayReceive(kind) {
		return fmt.Errorf("%w: item of kind %d on the wrong stream or in the wrong direction", errProtocol, kind)
	}
	l := s.link
	switch kind {
	case itemOpen:
		return l.handleOpen(id, wire.BackendID(binary.BigEndian.Uint64(body)), wire.Gen(binary.BigEndian.Uint32(body[8:])))
	case itemFrames:
		l.handleFrames(id, body)
	case itemClosed:
		l.handleClosed(id, body[0])
	case itemNotice:
		if notified := l.s.links.deps.OnNotice; notified != nil {
			notified(l.s.peer, body)
		}
	case itemRoundTrip:
		l.lanes.handleRoundTrip(time.Duration(binary.BigEndian.Uint64(body)))
	case itemDemand:
		l.lanes.handleDemand(int(body[0]))
	case itemRetire:
		l.lanes.handleRetire(s)
	}
	return nil
}

func (l *link) handleFrames(id uint32, batch []byte) {
	f, receiver := l.findFlow(id)
	if receiver == nil {
		l.s.links.stats.LateBatches.Add(1)
		return
	}
	n, frames, _ := measureLeadingFrames(batch)
	l.s.counts.framesIn.Add(uint64(frames))
	if f.toFlush == nil {
		f.toFlush = receiver
		l.unflushed = append(l.unflushed, f)
	}
	err := errProtocol
	if n == len(batch) {
		err = l.deliver(receiver, batch)
	}
	if err == nil {
		return
	}
	removed := l.remove(f)
	if !removed {
		return
	}
	l.s.links.stats.Faults.Add(1)
	f.closed.Store(true)
	f.sendClosed(closedFault)
	receiver.Ended(fmt.Errorf("handle frames from node lease %d: %w", uint64(l.s.peer), err))
}

func (l *link) findFlow(id uint32) (*Flow, Receiver) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.flows[id]
	if f == nil {
		return nil, nil
	}
	return f, f.receiver
}

// deliver calls Receiver.Receive. It turns a panic into an error, so that only this flow ends.
func (l *link) deliver(receiver Receiver, batch []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = l.logPanic("the receiver of a flow", p)
		}
	}()
	return receiver.Receive(batch)
}

// flushReceivers flushes every flow that has received frames since the last call, including flows that have ended. A panic
// in Receiver.Flush ends the link.
func (l *link) flushReceivers() {
	l.handling.take()
	defer l.handling.release()
	l.flushReceiversLocked()
}

func (l *link) flushReceiversLocked() {
	if len(l.unflushed) == 0 {
		return
	}
	defer func() {
		if p := recover(); p != nil {
			l.s.fail(l.logPanic("a link", p))
		}
	}()
	for last := len(l.unflushed) - 1; last >= 0; last-- {
		f := l.unflushed[last]
		l.unflushed[last] = nil
		l.unflushed = l.unflushed[:last]
		receiver := f.toFlush
		f.toFlush = nil
		receiver.Flush()
	}
}

// turn is a lock with a capacity of 1. A reader may hold it while it waits for the node's lease, and a sync.Mutex would then stop
// the fake time of tests.
type turn chan struct{}

func (t turn) take()    { t <- struct{}{} }
func (t turn) release() { <-t }

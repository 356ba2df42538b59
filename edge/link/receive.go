package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file implements the receiving side of a link. It parses records into items, and passes the items to the flows'
// receivers.

// readLoop dispatches items to flows until the stream ends, and then ends the flows.
func (l *link) readLoop(context.Context) {
	buf, n := make([]byte, itemBufferSize), 0
	for {
		got, err := l.s.Read(buf[n:])
		if err != nil {
			l.endFlows(err)
			return
		}
		n += got
		used, err := l.handleItems(buf[:n])
		if err != nil {
			l.s.links.stats.Faults.Add(1)
			l.s.links.deps.Log.Warn("closing link after malformed data", "peer", uint64(l.s.peer), "link", l.s.number, "err", err)
			l.s.fail(err)
			l.endFlows(err)
			return
		}
		n = copy(buf, buf[used:n])
	}
}

// Read reads the peer's data. While the stream is disconnected, Read waits for a new connection.
func (s *stream) Read(p []byte) (int, error) {
	for {
		c, err := s.beginRead()
		if err != nil {
			return 0, err
		}
		n, err := s.readFrom(c, p)
		if n > 0 {
			s.recordReceived(n) // must precede endRead, so that detach sees the final count
		}
		s.endRead(c)
		switch {
		case n > 0:
			return n, nil
		case err == nil:
		case errors.Is(err, errPeerClosed):
			s.fail(io.EOF)
			return 0, io.EOF
		default:
			s.dropConn(c, err)
		}
	}
}

// beginRead waits for a connection and marks it as in use by Read.
func (s *stream) beginRead() (*connection, error) {
	for {
		s.mu.Lock()
		c, changed, err := s.conn, s.connChanged.Next(), s.err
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

// readFrom handles control records until it finds data, and copies that data to p.
func (s *stream) readFrom(c *connection, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for c.dataRemaining == 0 {
		head, err := s.fill(c, recordHeaderSize)
		if err != nil {
			return 0, err
		}
		kind, n, err := parseRecordHeader(head)
		if err != nil {
			s.links.stats.Refused.Add(1)
			return 0, err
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
				return 0, err
			}
			if err := s.handleAck(binary.BigEndian.Uint64(b)); err != nil {
				s.links.stats.Refused.Add(1)
				return 0, err
			}
			c.r.Discard(8)
			s.counts.bytesIn.Add(8)
		case kindPing:
			if s.received.Load() != s.ackSent.Load() {
				s.wakeWriter() // acknowledge immediately
			}
		case kindEnd:
			return 0, errPeerClosed
		}
	}
	b, err := s.fill(c, 1)
	if err != nil {
		return 0, err
	}
	n := copy(p[:min(len(p), c.dataRemaining)], b)
	c.r.Discard(n)
	c.dataRemaining -= n
	s.counts.bytesIn.Add(uint64(n))
	return n, nil
}

// parseRecordHeader validates a record header and returns its kind and payload length.
func parseRecordHeader(b []byte) (kind byte, n int, err error) {
	kind, n = b[0], int(b[1])<<16|int(b[2])<<8|int(b[3])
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

// extendDeadline moves the read deadline to Config.Silence from now. To save work, it does nothing if the deadline was set
// recently.
func (s *stream) extendDeadline(c *connection) {
	if now := time.Now(); now.Sub(c.deadlineSet) >= min(time.Second, s.links.cfg.Heartbeat) {
		c.deadlineSet = now
		_ = c.nc.SetReadDeadline(now.Add(s.links.cfg.Silence))
	}
}

// recordReceived counts n received bytes and schedules their acknowledgement.
func (s *stream) recordReceived(n int) {
	if received := s.received.Add(uint64(n)); received-s.ackSent.Load() == uint64(n) { // the first unacknowledged bytes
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
	s.pending.Store(int64(s.pendingLocked()))
	s.mu.Unlock()
	s.wakeFlows()
	return nil
}

// handleItems handles the complete items in b and returns their total size. It converts a panic to an error.
func (l *link) handleItems(b []byte) (used int, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = l.logPanic("a link", p)
		}
	}()
	for {
		rest := b[used:]
		if len(rest) < itemHeaderSize {
			return used, nil
		}
		kind, n, err := parseItemHeader(rest)
		if err != nil {
			return used, err
		}
		if len(rest) < itemHeaderSize+n {
			return used, nil
		}
		if err := l.handleItem(kind, binary.BigEndian.Uint32(rest[4:]), rest[itemHeaderSize:itemHeaderSize+n]); err != nil {
			return used, err
		}
		used += itemHeaderSize + n
	}
}

// parseItemHeader validates an item header and returns its kind and payload length.
func parseItemHeader(b []byte) (kind byte, n int, err error) {
	kind, n = b[0], int(b[1])<<16|int(b[2])<<8|int(b[3])
	switch {
	case kind == itemOpen && n == openSize, kind == itemFrames && n > 0 && n <= maxBatchSize,
		kind == itemClosed && n == 1, kind == itemNotice && n <= MaxNotice:
		return kind, n, nil
	}
	return 0, 0, fmt.Errorf("%w: invalid item header (kind %d, length %d)", errProtocol, kind, n)
}

func (l *link) handleItem(kind byte, id uint32, body []byte) error {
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
	}
	return nil
}

func (l *link) handleFrames(id uint32, batch []byte) {
	f, receiver := l.findFlow(id)
	if receiver == nil {
		l.s.links.stats.LateBatches.Add(1)
		return
	}
	n, frames := measureLeadingFrames(batch)
	l.s.counts.framesIn.Add(uint64(frames))
	if f.toFlush == nil {
		f.toFlush = receiver
		l.unflushed = append(l.unflushed, f)
	}
	err := errProtocol
	if n == len(batch) {
		err = l.deliver(receiver, batch)
	}
	if err == nil || !l.remove(f) {
		return
	}
	l.s.links.stats.Faults.Add(1)
	f.closed.Store(true)
	l.sendClosed(id, closedFault)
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
		l.unflushed[last], l.unflushed = nil, l.unflushed[:last]
		receiver := f.toFlush
		f.toFlush = nil
		receiver.Flush()
	}
}

package udpport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

type packet struct {
	b  []byte
	at time.Time
}

// lossyConn is one end of an in-memory network path. It drops, delays and reorders datagrams pseudo-randomly.
type lossyConn struct {
	net.Conn   // nil, so unexpected calls panic
	mu         sync.Mutex
	random     *rand.Rand
	in, out    chan packet
	closed     chan struct{}
	delay      time.Duration
	jitter     time.Duration
	lossRate   float64
	readFilter func(datagram []byte) []byte
}

// newLossyPath returns the two ends of an in-memory network path with a one-way latency of 20 ms.
func newLossyPath(seed uint64) (a, b *lossyConn) {
	there, back := make(chan packet, 10_000), make(chan packet, 10_000)
	random := rand.New(rand.NewPCG(seed, 0))
	a = &lossyConn{random: random, in: back, out: there, closed: make(chan struct{}), delay: 20 * time.Millisecond}
	b = &lossyConn{random: rand.New(rand.NewPCG(seed, 1)), in: there, out: back, closed: make(chan struct{}), delay: a.delay}
	return a, b
}

func (e *lossyConn) Read(p []byte) (int, error) {
	select {
	case d := <-e.in:
		select {
		case <-time.After(time.Until(d.at)):
		case <-e.closed:
			return 0, io.EOF
		}
		b := d.b
		if e.readFilter != nil {
			b = e.readFilter(b)
		}
		return copy(p, b), nil
	case <-e.closed:
		return 0, io.EOF
	}
}

// dropOutOfOrder returns a filter that simulates a client without a reordering buffer. The filter replaces out-of-order
// segments with duplicates, so that the client still sends an acknowledgement.
func dropOutOfOrder() func([]byte) []byte {
	next := uint64(0)
	return func(b []byte) []byte {
		offset, size := binary.BigEndian.Uint64(b[9:]), uint64(len(b)-segmentHeaderSize)
		if size > 0 && offset > next {
			if next == 0 {
				return nil
			}
			binary.BigEndian.PutUint64(b[9:], next-1)
			return b[:segmentHeaderSize+1]
		}
		if offset <= next {
			next = max(next, offset+size)
		}
		return b
	}
}

func (e *lossyConn) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.random.Float64() < e.lossRate {
		return len(p), nil
	}
	d := packet{bytes.Clone(p), time.Now().Add(e.delay)}
	if e.jitter == 0 {
		e.out <- d
	} else {
		time.AfterFunc(time.Duration(e.random.Int64N(int64(e.jitter))), func() { e.out <- d })
	}
	return len(p), nil
}

func (e *lossyConn) Close() error {
	select {
	case <-e.closed:
	default:
		close(e.closed)
	}
	return nil
}

func startNodeStream(conn net.Conn) *Stream {
	s := newStream(directConn{conn}, 10*time.Second, new(atomic.Uint64))
	go readInto(s, conn)
	return s
}

// startClientStream starts a Stream on conn with the 64 KiB send window that clients use.
func startClientStream(conn net.Conn) *Stream {
	s := newStream(directConn{conn}, 10*time.Second, new(atomic.Uint64))
	s.out.windowLimit = 64 << 10
	go readInto(s, conn)
	return s
}

// disableAckTimeout is for paths with heavy loss, which now and then lose every retransmission for ten seconds.
func disableAckTimeout(streams ...*Stream) {
	for _, s := range streams {
		s.mu.Lock()
		s.ackTimeout = time.Hour
		s.mu.Unlock()
	}
}

// exchange sends size random bytes in both directions at once and checks that all arrive in order.
func exchange(t *testing.T, a, b *Stream, size int) {
	t.Helper()
	data := make([]byte, size)
	random := rand.NewChaCha8([32]byte{1})
	_, _ = random.Read(data)
	done := make(chan bool, 4)
	for _, s := range []*Stream{a, b} {
		go func() {
			_, err := s.Write(data)
			if err != nil {
				t.Error("write:", err)
			}
			done <- true
		}()
		go func() {
			got := make([]byte, size)
			if n, err := io.ReadFull(s, got); err != nil || !bytes.Equal(got, data) {
				t.Errorf("data is incomplete or corrupt after %d of %d bytes: %v", n, size, err)
			}
			done <- true
		}()
	}
	for range cap(done) {
		<-done
	}
}

// Proves rule 13.3.
func TestLossDelaysNoLaterUnreliableMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newLossyPath(1)
		near.lossRate, far.lossRate = .05, .05
		a, b := startNodeStream(near), startClientStream(far)
		defer a.Close()
		defer b.Close()
		sent := make([]time.Time, 1_000)
		arrived, last, late := 0, -1, 0
		b.OnDatagram(func(d []byte) Flusher {
			n := int(binary.BigEndian.Uint32(d))
			if n <= last {
				t.Errorf("message %d came after %d", n, last)
			}
			if time.Since(sent[n]) != near.delay {
				late++
			}
			last = n
			arrived++
			return nil
		})
		go exchange(t, a, b, 1<<20)
		for i := range sent {
			sent[i] = time.Now()
			a.SendDatagram(binary.BigEndian.AppendUint32(nil, uint32(i)))
			time.Sleep(5 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if late > 0 || arrived < 900 || arrived == len(sent) {
			t.Errorf("of %d messages %d arrived, %d of them late", len(sent), arrived, late)
		}
	})
}

// Rule 13.3: A UDP client receives all reliable messages in order, regardless of packet loss. A lost unreliable message delays
// no other message.
func TestStreamIsCompleteAndInOrder(t *testing.T) {
	for name, c := range map[string]struct {
		lossy   float64
		jitter  time.Duration
		within  time.Duration
		forgets bool
	}{
		"good path":         {within: 3 * time.Second},
		"loss":              {lossy: .05, within: 20 * time.Second},
		"much loss":         {lossy: .3, within: 5 * time.Minute},
		"reordered":         {lossy: .01, jitter: 30 * time.Millisecond, within: 60 * time.Second},
		"simple receiver":   {lossy: .05, forgets: true, within: 60 * time.Second},
		"simple, reordered": {lossy: .01, jitter: 5 * time.Millisecond, forgets: true, within: 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(5) {
				synctest.Test(t, func(t *testing.T) {
					near, far := newLossyPath(seed)
					near.lossRate, far.lossRate, near.jitter, far.jitter = c.lossy, c.lossy, c.jitter, c.jitter
					if c.forgets {
						far.readFilter = dropOutOfOrder()
					}
					a, b := startNodeStream(near), startClientStream(far)
					disableAckTimeout(a, b)
					began := time.Now()
					exchange(t, a, b, 1<<20)
					took := time.Since(began)
					t.Logf("seed %d: 1 MiB each way took %v, %d datagrams were sent again", seed, took, a.retransmits.Load()+b.retransmits.Load())
					if took > c.within {
						t.Errorf("seed %d: took %v", seed, took)
					}
					a.Close()
					b.Close()
				})
			}
		})
	}
}

func TestPeerThatAcknowledgesNothingIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newLossyPath(1)
		s := startNodeStream(near)
		go func() { // the peer sends datagrams but never acknowledges the stream
			for {
				if _, err := far.Write([]byte{kindUnreliable, 1}); err != nil || s.Await() != nil {
					return
				}
			}
		}()
		began := time.Now()
		if _, err := s.Write(make([]byte, 1<<20)); !errors.Is(err, errAckTimeout) {
			t.Errorf("the writer got %v", err)
		}
		if took := time.Since(began); took < 10*time.Second || took > 12*time.Second {
			t.Errorf("the connection ended after %v", took)
		}
	})
}

func TestWriterWaitsForASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newLossyPath(1)
		a, b := startNodeStream(near), startClientStream(far)
		defer a.Close()
		defer b.Close()
		_ = a.SetWriteDeadline(time.Now().Add(5 * time.Second))
		n, err := a.Write(make([]byte, 1<<20))
		if err == nil || n < maxUnread || n > maxUnread+maxWindow {
			t.Errorf("the writer got rid of %d bytes: %v", n, err)
		}
		if held := cap(b.in.buf); held > 2*maxUnread {
			t.Errorf("the receiver holds %d bytes", held)
		}
		if _, err := io.ReadFull(b, make([]byte, n)); err != nil {
			t.Error(err)
		}
	})
}

func TestLastBytesArriveBeforeTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newLossyPath(3)
		near.lossRate = .3
		a, b := startNodeStream(near), startClientStream(far)
		disableAckTimeout(a, b)
		defer b.Close()
		if _, err := a.Write(make([]byte, 10_000)); err != nil {
			t.Fatal(err)
		}
		_ = a.CloseWrite()
		if _, err := io.ReadFull(b, make([]byte, 10_000)); err != nil {
			t.Error(err)
		}
		if err := a.Await(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("then %v", err)
		}
	})
}

// pipe.Conn.CloseAfterFlush must keep the stream open until the peer has received all bytes.
//
// Proves rule 8.2.
func TestCloseWaitsForBytesOnTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newLossyPath(1)
		a, b := startNodeStream(near), startClientStream(far)
		defer b.Close()
		c := pipe.NewConn(a, pipe.Options{WriteTimeout: 10 * time.Second})
		defer c.Close()
		near.lossRate = 1
		if _, err := c.Write(make([]byte, 10_000)); err != nil {
			t.Fatal(err)
		}
		c.CloseAfterFlush(time.Second)
		time.Sleep(5 * time.Second)
		near.mu.Lock()
		near.lossRate = 0
		near.mu.Unlock()
		_ = b.SetReadDeadline(time.Now().Add(time.Minute))
		if n, err := io.ReadFull(b, make([]byte, 10_000)); err != nil {
			t.Errorf("%d bytes arrived: %v", n, err)
		}
	})
}

package pipe

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testTimeout = 10 * time.Second

// tcpPair returns both ends of a loopback TCP connection.
func tcpPair(t testing.TB) (a, b net.Conn) {
	t.Helper()
	b, a = testnet.Pair(t)
	// Small kernel buffers force the Conn to queue bytes. With much smaller buffers, loopback TCP would take seconds to
	// reopen a closed window.
	_, _ = a.(*net.TCPConn).SetWriteBuffer(256<<10), b.(*net.TCPConn).SetReadBuffer(256<<10)
	_ = b.SetDeadline(time.Now().Add(testTimeout))
	return a, b
}

var connKinds = map[string]func(testing.TB) (a, b net.Conn){
	"tcp":  tcpPair,
	"pipe": func(testing.TB) (a, b net.Conn) { return net.Pipe() },
}

// pattern returns n bytes of test data in which reordering is detectable. n is at most 3 MiB.
func pattern(n int) []byte { return wholePattern()[:n] }

var wholePattern = sync.OnceValue(func() []byte {
	b := make([]byte, 3<<20)
	for i := range b {
		b[i] = byte(i ^ i>>8 ^ i>>16)
	}
	return b
})

func readAllAsync(c net.Conn) <-chan []byte {
	got := make(chan []byte, 1)
	go func() {
		b, _ := io.ReadAll(c)
		got <- b
	}()
	return got
}

func TestWriteNeverBlocksAndLosesNothing(t *testing.T) {
	for name, connect := range connKinds {
		t.Run(name, func(t *testing.T) {
			a, b := connect(t)
			c := NewConn(a, Options{MaxPending: 64 << 20})
			defer func() { _ = c.Close() }()
			want := pattern(3 << 20)
			for rest := want; len(rest) > 0; { // the peer is not reading yet
				n := min(len(rest), 100_001)
				if m, err := c.Write(rest[:n]); m != n || err != nil {
					t.Fatalf("wrote %d, %v", m, err)
				}
				rest = rest[n:]
			}
			if c.Pending() == 0 {
				t.Fatal("the kernel accepted all 3 MiB, so nothing was queued")
			}
			got := readAllAsync(b)
			testenv.WaitFor(t, "everything is taken", func() bool { return c.Pending() == 0 })
			_ = c.Close()
			if got := <-got; !bytes.Equal(got, want) {
				t.Errorf("%d bytes arrived, want %d, or they differ", len(got), len(want))
			}
		})
	}
}

func TestPeerOverItsBoundIsCut(t *testing.T) {
	a, _ := tcpPair(t)
	c := NewConn(a, Options{MaxPending: 1 << 20, WriteTimeout: time.Minute})
	chunk := make([]byte, 1<<20)
	var err error
	for range 100 {
		if _, err = c.Write(chunk); err != nil {
			break
		}
	}
	if !errors.Is(err, ErrSlow) || !errors.Is(c.Err(), ErrSlow) {
		t.Fatalf("got %v, Err %v", err, c.Err())
	}
	if _, err := c.Read(chunk); !errors.Is(err, net.ErrClosed) {
		t.Errorf("reading gives %v, want closed", err)
	}
	if _, err := c.Write(chunk); !errors.Is(err, ErrSlow) {
		t.Errorf("writing again gives %v", err)
	}
}

func TestStalledPeerIsCut(t *testing.T) {
	for name, connect := range connKinds {
		t.Run(name, func(t *testing.T) {
			a, _ := connect(t)
			c := NewConn(a, Options{MaxPending: 64 << 20, WriteTimeout: 50 * time.Millisecond})
			if _, err := c.Write(pattern(3 << 20)); err != nil {
				t.Fatal(err)
			}
			testenv.WaitFor(t, "it is cut", func() bool { return errors.Is(c.Err(), ErrSlow) })
		})
	}
}

func TestConcurrentWritesAreWhole(t *testing.T) {
	a, b := tcpPair(t)
	c := NewConn(a, Options{MaxPending: 64 << 20})
	got := readAllAsync(b)
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for range 500 {
				if _, err := c.Write(bytes.Repeat([]byte{byte(i)}, 1000)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	c.CloseAfterFlush(testTimeout)
	all := <-got
	_ = c.Close()
	if len(all) != 8*500*1000 {
		t.Fatalf("%d bytes arrived", len(all))
	}
	for ; len(all) > 0; all = all[1000:] {
		if !bytes.Equal(all[:1000], bytes.Repeat(all[:1], 1000)) {
			t.Fatal("two writes are mixed")
		}
	}
}

func TestCloseAfterFlush(t *testing.T) {
	a, b := tcpPair(t)
	c := NewConn(a, Options{MaxPending: 64 << 20})
	want := pattern(3 << 20)
	_, _ = c.Write(want)
	c.CloseAfterFlush(testTimeout)
	if _, err := c.Write([]byte("more")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write afterwards gives %v", err)
	}
	if got := <-readAllAsync(b); !bytes.Equal(got, want) {
		t.Errorf("%d bytes arrived, want %d", len(got), len(want))
	}
	// The half-closed Conn must still be able to read.
	if _, err := b.Write([]byte("x")); err != nil {
		t.Error(err)
	}
	if n, err := c.Read(make([]byte, 1)); n != 1 || err != nil {
		t.Errorf("read %d %v", n, err)
	}
	_ = c.Close()

	a, _ = tcpPair(t)
	c = NewConn(a, Options{MaxPending: 64 << 20, WriteTimeout: time.Minute})
	c.CloseAfterFlush(20 * time.Millisecond)
	testenv.WaitFor(t, "linger closes", func() bool { return errors.Is(c.Err(), net.ErrClosed) })
}

func TestPeekByte(t *testing.T) {
	for name, connect := range connKinds {
		t.Run(name, func(t *testing.T) {
			a, b := connect(t)
			go func() { _, _ = b.Write([]byte("xyz")); _ = b.Close() }()
			c := NewConn(a, Options{})
			for range 2 {
				if p, err := c.PeekByte(); p != 'x' || err != nil {
					t.Fatalf("peeked %q, %v", p, err)
				}
			}
			if all, err := io.ReadAll(c); string(all) != "xyz" || err != nil {
				t.Errorf("read %q, %v", all, err)
			}
			if _, err := c.PeekByte(); !errors.Is(err, io.EOF) {
				t.Errorf("at the end %v", err)
			}
			_ = c.Close()
		})
	}
	a, _ := tcpPair(t)
	c := NewConn(a, Options{})
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := c.PeekByte(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("without input %v", err)
	}
}

func TestWriterCombines(t *testing.T) {
	a, b := tcpPair(t)
	c := NewConn(a, Options{MaxPending: 64 << 20})
	w := NewWriter(c)
	got := readAllAsync(b)
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for n := range 300 {
				record := bytes.Repeat([]byte{byte(i)}, 1+n*7)
				buf := memory.Grow(w.Acquire(), 2+len(record))
				buf = append(buf, byte(len(record)>>8), byte(len(record)))
				w.Release(append(buf, record...))
				if err := w.Flush(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	w.CloseAfterFlush(testTimeout)
	all, records := <-got, 0
	_ = c.Close()
	for ; len(all) > 0; records++ {
		n := int(all[0])<<8 | int(all[1])
		if !bytes.Equal(all[2:2+n], bytes.Repeat(all[2:3], n)) {
			t.Fatal("a record is torn")
		}
		all = all[2+n:]
	}
	if records != 8*300 {
		t.Errorf("%d records", records)
	}
	if w.buf != nil || w.Queued() != 0 {
		t.Errorf("an idle writer keeps %d bytes", cap(w.buf))
	}
}

func TestWriterKeepsNothingAfterAnError(t *testing.T) {
	a, _ := tcpPair(t)
	c := NewConn(a, Options{})
	w := NewWriter(c)
	_ = c.Close()
	w.Release(append(w.Acquire(), 'x'))
	if w.Queued() != 1 {
		t.Errorf("%d bytes are queued", w.Queued())
	}
	if err := w.Flush(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("flush gives %v", err)
	}
	w.Release(append(w.Acquire(), 'x'))
	if w.Queued() != 0 || w.buf != nil {
		t.Error("something is kept for a dead connection")
	}
}

func TestReaderGrowsAsBytesArrive(t *testing.T) {
	for name, connect := range connKinds {
		t.Run(name, func(t *testing.T) {
			a, b := connect(t)
			c := NewConn(a, Options{})
			defer func() { _ = c.Close() }()
			rd := NewReader(c, 1000)
			want := pattern(3 << 20)
			go func() { _, _ = b.Write([]byte("head")); _, _ = b.Write(want); _ = b.Close() }()
			if p, err := rd.Fill(2); err != nil || string(p[:2]) != "he" {
				t.Fatalf("%q %v", p, err)
			}
			if cap(rd.buf) != 1<<10 {
				t.Errorf("allocated %d bytes for 2 bytes of input", cap(rd.buf))
			}
			rd.Discard(2)
			rd.Unread([]byte("the "))
			p, err := rd.Fill(6 + len(want))
			if err != nil || string(p[:6]) != "the ad" || !bytes.Equal(p[6:], want) {
				t.Fatalf("%d bytes, %v", len(p), err)
			}
			if len(rd.Buffered()) == 0 {
				t.Error("drained, with bytes unread")
			}
			if p, err := rd.Fill(len(p) + 1); !errors.Is(err, io.ErrUnexpectedEOF) || len(p) != 6+len(want) {
				t.Errorf("at the end %v with %d bytes", err, len(p))
			}
			rd.Discard(6 + len(want))
			if len(rd.Buffered()) > 0 || rd.buf != nil {
				t.Error("a drained reader keeps a buffer")
			}
			if _, err := rd.Fill(1); !errors.Is(err, io.EOF) {
				t.Errorf("at the end %v", err)
			}
			rd.Close()
		})
	}
}

func TestReaderWaitsWithoutABuffer(t *testing.T) {
	for name, secure := range map[string]bool{"plain": false, "tls": true} {
		t.Run(name, func(t *testing.T) {
			c, b := readerPair(t, secure)
			rd := NewReader(c, 16<<10)
			_ = c.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
			if _, err := rd.Fill(1); !errors.Is(err, os.ErrDeadlineExceeded) || rd.buf != nil {
				t.Fatalf("%v, and keeps %d bytes", err, cap(rd.buf))
			}
			_ = c.SetReadDeadline(time.Time{})
			go func() { _, _ = b.Write([]byte("on")) }()
			if p, err := rd.Fill(2); string(p) != "on" || err != nil {
				t.Errorf("after a deadline %q %v", p, err)
			}
			rd.Discard(2)
		})
	}
}

// readerPair returns a server Conn, optionally under TLS, and the client's end.
func readerPair(t testing.TB, secure bool) (c net.Conn, client net.Conn) {
	a, b := tcpPair(t)
	pc := NewConn(a, Options{MaxPending: 64 << 20})
	t.Cleanup(func() { _ = pc.Close() })
	if !secure {
		return pc, b
	}
	config, _ := testnet.TLS()
	config.DynamicRecordSizingDisabled = true
	server := tls.Server(pc, config)
	tc := tls.Client(b, &tls.Config{InsecureSkipVerify: true})
	shaken := make(chan error, 1)
	go func() { shaken <- tc.Handshake() }()
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	if err := <-shaken; err != nil {
		t.Fatal(err)
	}
	return server, tc
}

func TestTLSReaderTakesAllRecordsOfOneRead(t *testing.T) {
	c, client := readerPair(t, true)
	rd := NewReader(c, 16<<10)
	want := pattern(3 << 20)
	done := make(chan error, 1)
	go func() {
		rest, n := want, 1
		for len(rest) > 0 { // vary the write size to get TLS records of many lengths
			n = min(n*3%20_011+1, len(rest))
			if _, err := client.Write(rest[:n]); err != nil {
				done <- err
				return
			}
			rest = rest[n:]
		}
		done <- client.(*tls.Conn).CloseWrite()
	}()
	var got []byte
	for {
		p, err := rd.Fill(1)
		if err != nil {
			if !errors.Is(err, io.EOF) {
				t.Fatal(err)
			}
			break
		}
		got = append(got, p...)
		rd.Discard(len(p))
	}
	if err := <-done; err != nil || !bytes.Equal(got, want) {
		t.Errorf("%v, %d bytes", err, len(got))
	}
}

func TestTLSSmallRecordsComeTogether(t *testing.T) {
	c, client := readerPair(t, true)
	rd := NewReader(c, 16<<10)
	for range 2 { // the first round grows the TLS input buffer
		if _, err := client.Write(make([]byte, 8000)); err != nil {
			t.Fatal(err)
		}
		if _, err := rd.Fill(8000); err != nil {
			t.Fatal(err)
		}
		rd.Discard(8000)
	}
	for range 8 {
		_, _ = client.Write(make([]byte, 64))
	}
	p, err := rd.Fill(64)
	if err != nil {
		t.Fatal(err)
	}
	if len(p) != 8*64 {
		// The kernel may have split the records across reads.
		if p, err = rd.Fill(8 * 64); err != nil || len(p) != 8*64 {
			t.Errorf("%d bytes, %v", len(p), err)
		}
	}
}

func TestTLSNeverBlocks(t *testing.T) {
	c, client := readerPair(t, true)
	w := NewWriter(c)
	want := pattern(3 << 20)
	w.Release(append(memory.Grow(w.Acquire(), len(want)), want...))
	if err := w.Flush(); err != nil || w.Queued() == 0 {
		t.Fatalf("%v, %d queued", err, w.Queued())
	}
	w.CloseAfterFlush(testTimeout)
	if got := <-readAllAsync(client); !bytes.Equal(got, want) {
		t.Errorf("%d bytes arrived", len(got))
	}
}

func TestIdleMemory(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector has memory of its own")
	}
	const n = 1000
	a, _ := tcpPair(t)
	var before, after runtime.MemStats
	keep := make([]any, 0, 3*n)
	for range 3 { // sync.Pool keeps the buffers of earlier tests for two GC cycles
		runtime.GC()
	}
	runtime.ReadMemStats(&before)
	for range n {
		c := NewConn(a, Options{})
		keep = append(keep, c, NewWriter(c), NewReader(c, 16<<10))
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if per := (int64(after.HeapAlloc) - int64(before.HeapAlloc)) / n; per > 1000 { // catches a doubling
		t.Errorf("%d bytes for an idle Conn, Writer and Reader", per)
	} else {
		t.Logf("%d bytes", per)
	}
	runtime.KeepAlive(keep)
}

// BenchmarkEcho sends one 512-byte batch each way per iteration. It should report zero allocations.
func BenchmarkEcho(b *testing.B) {
	for name, secure := range map[string]bool{"plain": false, "tls": true} {
		b.Run(name, func(b *testing.B) {
			c, client := readerPair(b, secure)
			rd, w := NewReader(c, 16<<10), NewWriter(c)
			in := make([]byte, 512)
			_ = client.SetDeadline(time.Time{})
			b.ReportAllocs()
			for range b.N {
				if _, err := client.Write(in); err != nil {
					b.Fatal(err)
				}
				p, err := rd.Fill(len(in))
				if err != nil {
					b.Fatal(err)
				}
				w.Release(append(w.Acquire(), p...))
				rd.Discard(len(p))
				if err := w.Flush(); err != nil {
					b.Fatal(err)
				}
				if _, err := io.ReadFull(client, in); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkWriterContended(b *testing.B) {
	a, peer := tcpPair(b)
	_ = peer.SetDeadline(time.Time{})
	go func() { _, _ = io.Copy(io.Discard, peer) }()
	w := NewWriter(NewConn(a, Options{MaxPending: 64 << 20}))
	record := make([]byte, 64)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			w.Release(append(memory.Grow(w.Acquire(), len(record)), record...))
			if err := w.Flush(); err != nil {
				b.Error(err)
				return
			}
		}
	})
}

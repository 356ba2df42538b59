package request_test

import (
	"context"
	"encoding/binary"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// tappedConn copies its input to a Buffer.
type tappedConn struct {
	net.Conn
	input *testenv.Buffer
}

func (c tappedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	_, _ = c.input.Write(p[:n])
	return n, err
}

func countTLSRecords(input string) (n int) {
	for b := []byte(input); len(b) > 0; n++ {
		b = b[5+binary.BigEndian.Uint16(b[3:]):]
	}
	return n
}

// gatedFiles holds each response until it gets a value from open.
type gatedFiles struct {
	files
	open chan struct{}
}

func (g gatedFiles) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	<-g.open
	g.files.ServeHTTP(w, r)
}

func (w *webClient) startFile() (expect func(status int) *http.Response) {
	r := w.newRequest("GET", nil)
	r.URL.Path = "/x"
	return w.start(r)
}

func TestFilesShareTheWritesOfTheirConnection(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		site := gatedFiles{newFiles(), make(chan struct{}, 1)}
		w := newSlowReader(t, secure, func(_ *Config, d *Deps, _ *fakeRouter) { d.Files = site })
		var input testenv.Buffer
		w.transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			nc, err := memnet.DialFunc(t)(ctx, network, addr)
			return tappedConn{nc, &input}, err
		}
		site.open <- struct{}{}
		w.text(w.startFile()(200))
		synctest.Wait()

		before, start := countTLSRecords(input.String()), time.Now()
		var responses []func(int) *http.Response
		for range 20 {
			responses = append(responses, w.startFile())
		}
		synctest.Wait()
		for range responses {
			site.open <- struct{}{}
			synctest.Wait()
		}
		for _, expect := range responses {
			w.text(expect(200))
		}
		if writes, waited := countTLSRecords(input.String())-before, time.Since(start); writes > 2 || waited > 0 {
			t.Errorf("20 files took %d writes and %v, want at most 2 and no delay", writes, waited)
		}
	})
}

func TestOpenStreamBarelyDelaysAFileAndIsNotDelayedAfterIt(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		w := newSlowReader(t, secure, newFiles().option)
		expect := w.start(w.newRequest("GET", nil))
		s := w.AwaitRequest()
		s.Begin(200, 0, "", "")
		stream := expect(200)

		start := time.Now()
		w.text(w.startFile()(200))
		s.Send("x")
		_, err := stream.Body.Read(make([]byte, 1))
		if waited := time.Since(start); err != nil || waited > request.BatchTime {
			t.Errorf("a file and then an event took %v (error: %v)", waited, err)
		}
	})
}

func TestSmallFileTakesNoSlot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var deps *Deps
		w := newFixture(t, newFiles().option, func(_ *Config, d *Deps, _ *fakeRouter) { deps = d })
		const get = "GET /x HTTP/1.1\r\nHost: x\r\n\r\n"
		c := w.SendRaw(get)
		c.Expect(200, "a file")

		defer deps.Slots.Release(deps.Slots.Take())
		start := time.Now()
		_, _ = c.Write([]byte(get))
		c.Expect(200, "a file")
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the file has waited for %v", waited)
		}
		_ = c.Close()
	})
}

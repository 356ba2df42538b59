package request_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// files is a site whose file /endless goes on until a write fails.
type files struct{ ended chan struct{} }

func newFiles() files { return files{make(chan struct{}, 16)} }

func (f files) option(_ *Config, d *Deps, _ *fakeRouter) { d.Files = f }

func (files) Serves(r *http.Request) bool { return r.Method == http.MethodGet }

func (f files) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/endless" {
		_, _ = io.WriteString(w, "a file")
		return
	}
	for err := error(nil); err == nil; {
		_, err = w.Write(make([]byte, 32<<10))
	}
	f.ended <- struct{}{}
}

func TestFilesAreServedOnlyOnTheSharedHostAndBesideRooms(t *testing.T) {
	w := newFixture(t, newFiles().option, withRoutes)
	w.SendRaw("GET /x HTTP/1.1\r\nHost: x\r\n\r\n").Expect(200, "a file")
	w.SendRaw("GET /x HTTP/1.1\r\nHost: own\r\n\r\n").Expect(404, "")
	w.SendRaw("GET /room/abc HTTP/1.1\r\nHost: x\r\n\r\n").Expect(200, "a file")
	w.SendRaw("GET /room/abc?token= HTTP/1.1\r\nHost: x\r\n\r\n").Expect(401, "")
	w.SendRaw("GET /room/abc HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer wrong\r\n\r\n").Expect(401, "")
	w.SendRaw("DELETE /room/abc HTTP/1.1\r\nHost: x\r\n\r\n").Expect(401, "")
	w.SendRaw("POST /x HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nAPI").Expect(200, "API")
}

// readSlowly takes five times the longest timeout for a part of an endless file, and then stops reading.
func (f files) readSlowly(t *testing.T, body io.Reader) {
	timeout := client.Default().RequestTimeout
	for start := time.Now(); time.Since(start) < 5*timeout; time.Sleep(timeout / 2) {
		_, err := io.ReadFull(body, make([]byte, 64<<10))
		testenv.Check(t, err)
	}
	if len(f.ended) > 0 {
		t.Fatal("the download has ended while its client was reading")
	}
	time.Sleep(2 * timeout)
	if len(f.ended) == 0 {
		t.Error("the download waits for a client that does not read")
	}
}

func TestDownloadLastsWhileItsClientReads(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		site := newFiles()
		c := newFixture(t, site.option).SendRaw("GET /endless HTTP/1.1\r\nHost: x\r\n\r\n")
		_ = c.SetDeadline(time.Time{})
		site.readSlowly(t, c.Response("GET").Body)
		_ = c.Close()
	})
	memnet.Test(t, func(t *testing.T) {
		site := newFiles()
		w := newSlowReader(t, secure, site.option)
		r := w.newRequest("GET", nil)
		r.URL.Path = "/endless"
		site.readSlowly(t, w.start(r)(200).Body)
	})
}

func TestDownloadsCountAgainstTheirAddress(t *testing.T) {
	limit := func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerIP = 2 }
	direct := newWebClient(t, 2, newFiles().option, limit)
	proxy := newFixture(t, newFiles().option, limit, withHTTPProxy)
	for _, status := range []int{200, 200, 429} {
		r := direct.newRequest("GET", nil)
		r.URL.Path = "/endless"
		direct.start(r)(status)
		if got := proxy.SendRaw("GET /endless HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n").Response("GET"); got.StatusCode != status {
			t.Errorf("behind a proxy: got %s, want %d", got.Status, status)
		}
	}
	proxy.SendRaw("GET /x HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.2\r\n\r\n").Expect(200, "a file")
}

func TestRequestsForFilesArePaced(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w, start := newFixture(t, newFiles().option, func(c *Config, _ *Deps, _ *fakeRouter) { c.MessagesPerSecond = 10 }), time.Now()
		c := w.SendRaw(strings.Repeat("GET /x HTTP/1.1\r\nHost: x\r\n\r\n", 21))
		for range 21 {
			c.Expect(200, "a file")
		}
		if took := time.Since(start); took < time.Second {
			t.Errorf("21 responses took only %v", took)
		}
		_ = c.Close()
	})
}

func TestUnfinishedBodyOfARequestForAFileEndsItsConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newFixture(t, newFiles().option).SendRaw("GET /x HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\n")
		c.Expect(200, "a file")
		c.ExpectEnd()
		_ = c.Close()
	})
}

func TestFastDownloadWaitsOutsideTheRunQueue(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		slots := overload.NewSlots(1, nil)
		w := newFixture(t, newFiles().option, func(_ *Config, d *Deps, _ *fakeRouter) { d.Slots = slots })
		c := w.SendRaw("GET /endless HTTP/1.1\r\nHost: x\r\n\r\n")
		body := c.Response("GET").Body
		slot := slots.Take()
		go func() { _, _ = io.CopyN(io.Discard, body, 1<<20) }()
		synctest.Wait()
		if waiting := slots.Waiting(); waiting != 1 {
			t.Errorf("%d downloads wait for the slot, want 1", waiting)
		}
		slots.Release(slot)
		synctest.Wait()
		_ = c.Close()
	})
}

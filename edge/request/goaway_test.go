package request_test

import (
	"crypto/tls"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// openIdle opens an HTTP/2 connection that sends no request, and never closes.
func (w *fixture) openIdle() *http2.Framer {
	c := tls.Client(w.DialRaw(w.HTTP), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	_, err := io.WriteString(c, http2.ClientPreface+"\x00\x00\x00\x04\x00\x00\x00\x00\x00") // with empty SETTINGS
	testenv.Check(w.T, err)
	return http2.NewFramer(nil, c)
}

func countInBackground(framer *http2.Framer) <-chan map[http2.FrameType]int {
	counts := make(chan map[http2.FrameType]int, 1)
	go func() { counts <- countFrames(framer) }()
	return counts
}

// Proves rule 28.14.
func TestStopSendsGoAwayAndHardlyWaits(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withTLS(secure), withLongLinger)
		idle, busy := countInBackground(w.openIdle()), countInBackground(w.openStream(false))
		w.openIdle() // this client does not even read
		w.AwaitRequest()
		synctest.Wait()
		w.Stop()
		time.Sleep(500 * time.Millisecond)
		synctest.Wait()
		if len(w.Stopped) != cap(w.Stopped) {
			t.Error("the server has not stopped")
		}
		if idle, busy := <-idle, <-busy; idle[http2.FrameGoAway] != 1 || busy[http2.FrameGoAway] != 1 {
			t.Errorf("the idle connection got %v, and the busy one %v", idle, busy)
		}
	})
}

// Rule 28.14: A drain and a stop send GOAWAY.
func TestEachDrainSendsGoAwayAndLetsStreamsFinish(t *testing.T) {
	secure, _ := testnet.TLS()
	memnet.Test(t, func(t *testing.T) {
		var draining atomic.Bool
		w := newFixture(t, withTLS(secure), func(_ *Config, d *Deps, _ *fakeRouter) { d.Draining = draining.Load })
		for range 2 {
			idle, busy := countInBackground(w.openIdle()), countInBackground(w.openStream(false))
			s := w.AwaitRequest()
			s.Begin(200, 0, "", "")
			time.Sleep(5 * time.Second)
			if len(idle) > 0 {
				t.Fatal("a connection has ended without a drain")
			}
			draining.Store(true)
			time.Sleep(5 * time.Second)
			if len(idle) == 0 {
				t.Fatal("the idle connection is still open")
			}
			s.Send("late")
			s.Out.Kick(wire.CodeNormal, "")
			idleGot, busyGot := <-idle, <-busy
			if idleGot[http2.FrameGoAway] != 1 || busyGot[http2.FrameGoAway] != 1 || busyGot[http2.FrameData] == 0 || busyGot[http2.FrameRSTStream] > 0 {
				t.Errorf("the idle connection got %v, and the busy one %v", idleGot, busyGot)
			}
			draining.Store(false)
		}
	})
}

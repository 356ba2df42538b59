package client

import (
	"strconv"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The server throttles a client that exceeds its rate, without dropping messages.
func TestClientThatSendsTooFastIsReadLater(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.MessagesPerSecond = 10 })
		c, s := w.joinD()
		const early = 16 // only the first ten messages fit in the rate limit
		var batch []byte
		for i := range early {
			batch = appendMasked(batch, 0x82, []byte(strconv.Itoa(i)))
		}
		start := time.Now()
		if _, err := c.Write(batch); err != nil {
			t.Fatal(err)
		}
		for i := range early {
			if m := s.NextMessage(t); m != strconv.Itoa(i) {
				t.Fatalf("message %d is %q", i, m)
			}
		}
		testenv.WaitFor(t, "the pause is counted", func() bool { return w.Metric("client_paced_total") > 0 })
		c.send(0x82, "late")
		if m := s.NextMessage(t); m != "late" {
			t.Errorf("got %q", m)
		}
		if took := time.Since(start); took < 500*time.Millisecond {
			t.Errorf("all messages were read after only %v", took)
		}
	})
}

// A client that sends eight messages per tick at 128 ticks per second stays within the default rate limits.
func TestFastGameIsNotPaced(t *testing.T) {
	cfg, now, p := Default(), time.Unix(1_700_000_000, 0), entrance.Throttle{}
	for range 60 * 128 {
		now = now.Add(time.Second / 128)
		p.Frames = 8
		if wait := p.Charge(cfg.rates(), now, 8*1200); wait > 0 {
			t.Fatalf("the client has to wait %v", wait)
		}
	}
}

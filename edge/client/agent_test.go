package client

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestAgentPathTranslatesTheBinaryMarker(t *testing.T) {
	w := newFixture(t)
	c := w.dial("/agent/Caf%C3%A9%2F7/?token=" + goodToken + "&EIO=4&backendVersion=v2")
	s := w.awaitSession()
	if s.Join.RoomName != "Café/7" || s.Join.Transport != "plain-websocket" || s.Join.BackendVersion != "v2" {
		t.Errorf("joined %+v", s.Join)
	}
	for _, payload := range []string{"hi", "", "hi\xff", "\xff", "\xff\xff"} {
		s.Out.Deliver([]byte(payload), false)
	}
	s.Out.Flush()
	c.expect(0x81, "hi")
	c.expect(0x81, "")
	c.expect(0x82, "hi")
	c.expect(0x82, "")
	c.expect(0x82, "\xff")
}

func TestAgentPathRejectsBadURLs(t *testing.T) {
	w := newFixture(t, withLongLinger)
	w.dial("/agent/lobby").expectClose(wire.CodeBadToken)
	w.dial("/agent/lobby?token=bad").expectClose(wire.CodeBadToken)
	for _, room := range []string{"", "%zz", "%ff", strings.Repeat("x", 65)} {
		w.dial("/agent/" + room + "?token=" + goodToken).expectClose(wire.CodeBadRoomID)
	}
	strict := newFixture(t, withLongLinger, func(c *Config, _ *Deps, _ *fakeRouter) { c.URLTokens = false })
	strict.dial("/agent/lobby?token=" + goodToken).expectClose(wire.CodeBadToken)
}

// The head of the upgrade must not be read after its buffer has returned to the pool. A build with the race detector clears that buffer.
func TestAgentPathPassesTheRegionOn(t *testing.T) {
	w := newFixture(t)
	w.dial("/agent/abc?token="+goodToken, "Trunkline-Region: north\r\n")
	if home := w.awaitSession().Join.Home; home != "north" {
		t.Errorf("the home is %q", home)
	}
}

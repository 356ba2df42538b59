package dns

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPeerIsSilentAfterMissedPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Peers
		p.RecordResponse("n2", "https://n2.example")
		time.Sleep(peerTimeout)
		if p.IsUnresponsive("n2") || p.IsUnresponsive("new") {
			t.Error("a peer is silent too early")
		}
		time.Sleep(time.Second)
		if !p.IsUnresponsive("n2") {
			t.Error("an unresponsive peer is not silent")
		}
	})
}

package sdk

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestCloseIsRepeatedUntilTheNodeConfirmsIt(t *testing.T) {
	for name, lose := range map[string]func(f *resumeFixture){
		"lost connection": func(f *resumeFixture) { f.close(1, wire.CodeAbnormal) },
		"broken tunnel":   func(f *resumeFixture) { f.tun.resetConn(); f.tun = f.nextTunnel(f.t) },
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				f := newResumeFixture(t, BackendConfig{RejoinWait: time.Hour})
				_ = f.ann.Send([]byte("a"))
				_ = f.ann.Close(4600, "bye")
				f.expect(t, "session 1 1 a", "close 1 4600 bye")
				f.handlers.expect(t, "leave ann")
				lose(f)
				f.open("ann", 2, true)
				if first := f.await(t, 1)[0]; first != "sequence 2 2 from 1" {
					t.Fatalf("the closed client starts a new session: %s", first)
				}
				f.expect(t, "sequence 2 2 from 1", "sequence 2 1 from 1", "session 2 1 a", "close 2 4600 bye")

				f.close(2, 4600)
				f.open("ann", 3, true)
				f.handlers.expect(t, "join ann")
			})
		})
	}
}

package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// goAwayInterval is the time after which Redirect repeats GoAway. A backend tries each of its addresses once per GoAway.
const goAwayInterval = time.Second

// CanRedirect reports whether the backend keeps t until another node has accepted it. Older SDKs ignore GoAway, or close
// their tunnel first.
func (t *Tunnel) CanRedirect() bool { return tunnel.SupportsMoves(t.Conn) }

// Redirect sends the backend to another node, and waits until t has ended or ctx is done. If force is set, it closes t.
// Otherwise it does nothing unless CanRedirect is true.
func (t *Tunnel) Redirect(ctx context.Context, force bool) {
	if force {
		t.Conn.Close(wire.CodeGoingAway.String())
	} else if !t.CanRedirect() {
		return
	}
	for tick := time.Tick(goAwayInterval); ; {
		t.GoAway(tunnel.Tunnel.GoAway)
		select {
		case <-tick:
		case <-t.ended:
			return
		case <-ctx.Done():
			return
		}
	}
}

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

// Redirection says how a backend is sent to another node.
type Redirection struct {
	Requests StopTime      // for the requests on the tunnel
	Wait     time.Duration // how long the backend may take to leave after that
	Force    bool          // the tunnel is closed at once
}

// FinishRequests lets the tunnel's requests finish. New ones then wait for a short time, in which the tunnel should end.
// It returns false if ctx has ended. Requests may then still be open, and new ones do not wait.
func (t *Tunnel) FinishRequests(ctx context.Context, stop StopTime) bool {
	f := t.finisher()
	f.finish(ctx, stop)
	t.awaitTails(ctx)
	if ctx.Err() != nil {
		f.resume()
		return false
	}
	t.env.Go(t.resumeAfterGoAway)
	return true
}

// Redirect sends the backend to another node, and waits until t has ended or ctx is done. Without how.Force, it does nothing
// unless CanRedirect is true.
func (t *Tunnel) Redirect(ctx context.Context, how Redirection) {
	switch {
	case how.Force:
		t.Conn.Close(wire.CodeGoingAway.String())
	case !t.CanRedirect():
		return
	case !t.FinishRequests(ctx, how.Requests):
		return
	}
	ctx, cancel := context.WithTimeout(ctx, how.Wait)
	defer cancel()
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

package gossip

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	announceTimeout = time.Second
	leaveTimeout    = 5 * time.Second
	// reliablePeers is the number of peers that receive a leave announcement over TCP. The others receive it over UDP.
	reliablePeers = 16
)

// AnnounceLeave tells each live peer that this node will leave soon. From then on, the peers list this node as draining. It waits at most
// a second for the sends, and ignores their failures.
func (g *Gossip) AnnounceLeave(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	err := g.withList(limited, func(list *memberlist.Memberlist) error {
		msg := appendHeader(nil, kindLeaving, g.cfg.Name)
		var sends sync.WaitGroup
		for i, peer := range g.livePeers() {
			send := list.SendReliable
			if i >= reliablePeers {
				send = list.SendBestEffort
			}
			sends.Go(func() { _ = send(peer.memberlistNode(), msg) })
		}
		sends.Wait()
		return nil
	})

	if limited.Err() != nil && ctx.Err() == nil {
		return nil // the announcement is best effort, so ignore the timeout
	}
	return err
}

// Leave tells the peers that this node is leaving, and then leaves memberlist's pool, for which it waits at most 5 s. The node keeps
// responding to probes until Run returns. Calling Leave again has no effect.
func (g *Gossip) Leave(ctx context.Context) error {
	return g.withList(ctx, func(list *memberlist.Memberlist) error {
		if g.left.Swap(true) {
			return nil
		}

		// Mark this node as leaving and announce that to the peers first, so that they can tell a node that left from one that failed.
		// memberlist uses the same callback for both.
		g.members.markLeaving(g.cfg.Name)
		if err := g.AnnounceLeave(ctx); err != nil {
			return err
		}

		timeout := leaveTimeout
		if deadline, ok := ctx.Deadline(); ok {
			timeout = min(timeout, max(time.Until(deadline), 1)) // 0 would wait forever
		}
		return list.Leave(timeout)
	})
}

// withList calls f with the memberlist in a goroutine, and waits until f returns or ctx ends. It returns ErrNotRunning if memberlist is not
// running. Run waits for f before shutting memberlist down, because memberlist panics if Leave follows Shutdown.
func (g *Gossip) withList(ctx context.Context, f func(*memberlist.Memberlist) error) error {
	done := make(chan error, 1)
	g.mu.Lock()
	if list := g.list; list != nil {
		g.wg.Go(func() { done <- f(list) })
	} else {
		done <- ErrNotRunning
	}
	g.mu.Unlock()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("leave gossip: %w", context.Cause(ctx))
	}
}

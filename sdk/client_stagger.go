package sdk

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// staggerDelay is how long a node has to answer before a client tries the next one too.
const staggerDelay = 500 * time.Millisecond

// dialStaggered connects to addr, or to another configured address while addr is silent. A node that opens a connection only to
// refuse it must not keep overtaking a slower one, so it is dialed only in its turn.
func (c *Client) dialStaggered(ctx context.Context, addr string) dialed[transport] {
	others := slices.DeleteFunc(slices.Clone(c.cfg.Addrs), func(a string) bool { return a == addr || slices.Contains(c.refusing, a) })
	if !c.cfg.InOrder {
		rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	}
	d, ok := staggered(ctx, append([]string{addr}, others...), func(ctx context.Context, a string) (d dialed[transport], ok bool) {
		if a == addr {
			d = c.nodes.dial(ctx, a)
		} else {
			d = c.nodes.dialOne(ctx, a, netip.AddrPort{})
		}
		return d, d.err == nil
	}, dialed[transport].discard)
	if ok && !slices.Contains(c.refusing, d.origin) {
		c.refusing = append(c.refusing, d.origin)
	}
	return d
}

// staggered calls attempt for the first address, and for one more after each staggerDelay. It returns the first success, and
// passes later ones to discard. Once all attempts so far have failed, it returns the result of the first address.
func staggered[T any](ctx context.Context, addrs []string, attempt func(context.Context, string) (T, bool), discard func(T)) (_ T, ok bool) {
	type outcome struct {
		value       T
		ok, isFirst bool
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome)
	started, pending := 0, 0
	var due <-chan time.Time
	start := func() {
		addr, isFirst := addrs[started], started == 0
		started, pending, due = started+1, pending+1, nil
		if started < len(addrs) {
			due = time.After(staggerDelay)
		}
		go func() {
			value, ok := attempt(ctx, addr)
			outcomes <- outcome{value, ok, isFirst}
		}()
	}
	var result outcome
	for start(); pending > 0; {
		select {
		case <-due:
			start()
		case o := <-outcomes:
			pending--
			switch {
			case o.ok && result.ok:
				discard(o.value)
			case o.ok:
				result, due = o, nil
				cancel()
			case o.isFirst && !result.ok:
				result = o
			}
		}
	}
	return result.value, result.ok
}

package sdk

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/redial"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// nodeSearch finds a client's next connection. One goroutine uses it at a time.
type nodeSearch struct {
	c      *Client
	retry  *redial.Schedule
	logged loglimit.Limiter
}

// run tries one address after another until a node accepts the client. It fails if ctx ends, or a close code forbids a retry.
func (s *nodeSearch) run(ctx context.Context) (*connection, error) {
	c := s.c
	if c.nearest != "" {
		s.retry.Prefer(c.nearest, c.cfg.Addrs)
		c.nearest = ""
	}
	for {
		addr, wait := s.retry.Next(redial.MaxDelay)
		if !chans.Sleep(ctx, wait) {
			return nil, ctx.Err()
		}
		conn, err := c.connect(ctx, addr)
		if err == nil {
			s.logged.Reset()
			return conn, nil
		}
		if ctx.Err() != nil || s.isFinal(err) {
			return nil, err
		}
		if s.logged.Allow("connect", addr) {
			c.cfg.Log.Warn("cannot connect to "+addr+", retrying", "err", dial.AddCertHint(err))
		}
	}
}

// isFinal reports whether err forbids a retry. Otherwise it adjusts the backoff to err. If the token was rejected and
// TokenSource is set, the client retries once with a new token.
func (s *nodeSearch) isFinal(err error) bool {
	closed, ok := errors.AsType[*CloseError](err)
	if !ok {
		return false
	}
	policy := closed.Code.Reconnect()
	if closed.Code.NewToken() && s.c.cfg.TokenSource != nil && !s.c.tokenRejected {
		s.c.tokenRejected, policy = true, wire.ReconnectNow
		s.retry.Reset()
	}
	s.retry.Follow(policy)
	return policy == wire.ReconnectNever
}

// serveUntilReplaced serves conn until it ends. After GoAway, it runs the search in the background, and closes conn only once
// another connection is accepted. home may replace conn too. It returns the new connection, if any. An error means that the client
// must stop.
func (c *Client) serveUntilReplaced(ctx context.Context, conn *connection, search *nodeSearch, home *homeFinder) (next *connection, _ error) {
	start, stopMeasuring := time.Now(), func() {}
	if c.cfg.Auto {
		stopMeasuring = sync.OnceFunc(c.measureRegions(ctx, conn.origin))
	}
	searchCtx, cancelSearch := context.WithCancel(ctx)
	defer cancelSearch()
	var searching sync.WaitGroup
	replaced := make(chan struct{})
	c.refusing = []string{conn.origin}
	stopHoming := home.start(ctx, conn)
	err := c.serve(ctx, conn, sync.OnceFunc(func() {
		stopMeasuring()
		c.nodes.Avoid(conn.remote)
		search.retry.Reset()
		searching.Go(func() {
			if stopHoming() != nil {
				return
			}
			if next, _ = search.run(searchCtx); next != nil { // after a final refusal, conn stays in use
				close(replaced)
				conn.t.Close()
			}
		})
	}))
	stopMeasuring()
	closed, hasCode := errors.AsType[*CloseError](err)
	isFinal := hasCode && closed.Code.Reconnect() == wire.ReconnectNever
	if nearer := stopHoming(); nearer != nil {
		searching.Wait()
		if ctx.Err() == nil && !isFinal {
			c.cfg.Log.Info("moved from "+conn.addr+" to the nearer node "+nearer.addr, "rtt_before", conn.leastRTT, "rtt", nearer.leastRTT)
			return nearer, nil
		}
		nearer.t.Close()
	}
	select {
	case <-replaced:
		if !hasCode {
			err = errGoAway
		}
	default:
	}
	if ctx.Err() == nil && c.cfg.OnDisconnected != nil {
		c.cfg.OnDisconnected(err)
	}
	if isFinal {
		cancelSearch()
	}
	searching.Wait()
	if time.Since(start) > redial.MaxDelay {
		search.retry.Reset()
	}
	if next != nil && searchCtx.Err() == nil {
		c.cfg.Log.Info("moved from " + conn.addr + " to " + next.addr + " at the node's request")
		return next, nil
	}
	if next != nil {
		next.t.Close()
	}
	if ctx.Err() != nil || search.isFinal(err) {
		return nil, err
	}
	c.cfg.Log.Warn("disconnected from "+conn.addr+", reconnecting", "err", err)
	return nil, nil
}

// dialStaggered connects to addr, or to another configured address while addr is silent. A node that opens a connection only to
// refuse it must not keep overtaking a slower one, so it is dialed only in its turn.
func (c *Client) dialStaggered(ctx context.Context, addr string) dial.Result[dial.Transport] {
	others := slices.DeleteFunc(slices.Clone(c.cfg.Addrs), func(a string) bool { return a == addr || slices.Contains(c.refusing, a) })
	if !c.cfg.InOrder {
		rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	}
	d := c.nodes.DialStaggered(ctx, addr, others)
	if d.Err == nil && !slices.Contains(c.refusing, d.Origin) {
		c.refusing = append(c.refusing, d.Origin)
	}
	return d
}

// addPortHint adds a hint to a connection error that is probably caused by a wrong port.
func addPortHint(addr string, err error) error {
	isWrongPort := dial.SuggestsWrongPort(err)
	if closed, ok := errors.AsType[*CloseError](err); ok {
		// Code 1006 means that the WebSocket upgrade was rejected by an HTTP server other than a node.
		isWrongPort = closed.Code == wire.CodeProtocol || closed.Code == 1006
	}
	if !isWrongPort {
		return err
	}
	return fmt.Errorf("%w; %s", err, dial.PortHint(addr))
}

func newCloseError(code wire.Code, reason string) error {
	return &CloseError{Code: code, Reason: reason}
}

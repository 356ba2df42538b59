//go:build e2e

package transports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// sendInterval is the interval between a client's messages during a fault.
const sendInterval = 20 * time.Millisecond

// player runs one test case with one client. It checks that the backend handles each message exactly once and in order.
// Every reply must also arrive once and in order. The client may report a gap only if mayGetGap is set.
type player struct {
	clientKind
	driver
	backend       *backend
	user          string
	ready         func()          // signals that the fault may be injected
	faultInjected <-chan struct{} // closed once the fault has been injected

	joins   eventlog.Log[sdk.Info] // sessions that the backend has seen
	handled eventlog.Log[string]   // reliable messages that the backend has handled

	sent       []string
	mayGetGap  bool
	mayLose    bool     // the client has sent a message that the node must reject
	replies    int      // the number of replies received or skipped
	broadcasts []string // reliable broadcasts received so far
	unreliable []string
	node       int // index of the connected node
	closed     *event
}

func (p *player) connect(w *fixture, nodes harness.Cluster, room string) {
	issuer := cmp.Or(p.backend.tokenApp, p.backend.app)
	claims := sdk.UserToken{App: issuer.ID, User: p.user, Lifetime: p.backend.tokenLifetime}
	token, err := sdk.IssueToken(sdk.Secret(issuer.Secret), claims)
	harness.Check(w.t, err)
	at := destination{nodes: nodes, app: p.backend.app, room: room, token: token, backendVersion: p.backend.requiredVersion}
	if p.backend.namesRegions {
		at.room, at.region = "room-of-"+p.user, p.user
	}
	p.driver = p.open(w, at)
}

func (p *player) sendText(messages ...string) error {
	data := make([][]byte, len(messages))
	for i, m := range messages {
		data[i] = []byte(m)
	}
	p.sent = append(p.sent, messages...)
	return p.send(data...)
}

func (p *player) awaitEvent(ctx context.Context, what string, match func(event) bool) (event, error) {
	for {
		e, err := p.Next(ctx)
		if err == nil {
			err = p.record(e)
		}
		if err != nil {
			return e, fmt.Errorf("wait for %s: %w", what, err)
		}
		if match(e) {
			return e, nil
		}
		if e.What == "closed" {
			return e, fmt.Errorf("wait for %s: %v", what, e)
		}
	}
}

func (p *player) record(e event) error {
	switch e.What {
	case "connected":
		p.node = e.Node
	case "closed":
		p.closed = &e
	case "lost":
		if !p.mayLose {
			return errors.New("the client reported lost messages although the backend is running")
		}
	case "gap":
		if !p.mayGetGap {
			return errors.New("the client reported a gap although its session has continued")
		}
	case "message":
		return p.checkReply(string(e.Data))
	}
	return nil
}

func (p *player) checkReply(m string) error {
	if strings.HasPrefix(m, "~") {
		p.unreliable = append(p.unreliable, m)
		return nil
	}
	if strings.HasPrefix(m, "*") {
		p.broadcasts = append(p.broadcasts, m)
		if !strings.HasPrefix(m, "*"+p.user+" ") {
			return nil
		}
	}
	skipped := slices.IndexFunc(p.sent[p.replies:], func(sent string) bool {
		return sent == m || sent[0] == '!' && repeatToMiB(sent) == m
	})
	switch {
	case skipped < 0:
		return fmt.Errorf("duplicate or reordered reply %.40q after %d others", m, p.replies)
	case skipped > 0:
		return fmt.Errorf("%d replies are missing before %.40q", skipped, m)
	}
	p.replies++
	return nil
}

func (p *player) awaitReply(ctx context.Context, m string) error {
	_, err := p.awaitEvent(ctx, fmt.Sprintf("the reply to %.40q", m), func(e event) bool { return e.What == "message" && string(e.Data) == m })
	return err
}

func (p *player) roundTrip(ctx context.Context, m string) error {
	if err := p.sendText(m); err != nil {
		return err
	}
	return p.awaitReply(ctx, m)
}

// sendThroughFault sends numbered messages before, during and after the fault.
func (p *player) sendThroughFault(ctx context.Context) error {
	tick := time.NewTicker(sendInterval)
	defer tick.Stop()
	broken := p.faultInjected
	for i, more := 0, 10; more > 0; i++ {
		if err := p.sendText(fmt.Sprint("message ", i)); err != nil {
			return err
		}
		if i == 0 {
			if err := p.awaitReply(ctx, "message 0"); err != nil {
				return err
			}
		}
		if i == 10 {
			p.ready()
		}
		if i == 100 && broken != nil { // slow down so that the other clients can get ready
			tick.Reset(10 * sendInterval)
		}
		if broken == nil {
			more--
		}
		select {
		case <-broken:
			broken = nil
		case <-tick.C:
		case <-ctx.Done():
			return errors.New("timed out waiting for the fault")
		}
	}
	return nil
}

// finish stops the client and checks that the backend has handled exactly the sent messages.
func (p *player) finish(ctx context.Context) error {
	if p.closed == nil {
		if err := p.leave(ctx); err != nil {
			return fmt.Errorf("leave: %w", err)
		}
	}
	handled := p.handled.All()
	for i, m := range handled {
		if i >= len(p.sent) || m != p.sent[i] {
			return fmt.Errorf("the backend has handled %.40q as message %d of %d", m, i+1, len(p.sent))
		}
	}
	if len(handled) < len(p.sent) {
		return fmt.Errorf("the backend has handled %d messages, but %d were acknowledged", len(handled), len(p.sent))
	}
	return nil
}

//go:build e2e

package transports

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// testCase is a scenario that every client must pass.
type testCase struct {
	name string
	room string // defaults to a room that accepts all clients
	run  func(ctx context.Context, p *player) error
	// inject, if set, causes the case's fault. It is called once all players are ready.
	inject     func(w *fixture, backends []*backend)
	stopsNode  bool // whether the case stops a node and therefore needs its own cluster
	cutsTunnel bool // whether the backends connect through a proxy that inject can reset
	// prepare, if set, runs before the players connect.
	prepare   func(t *testing.T, b *backend)
	oneLayout bool // whether the client's node alone decides the outcome, so that one layout suffices
}

var cases = []testCase{
	{name: "join", run: checkJoin},
	{name: "all clients in one room", run: checkSharedRoom},
	{name: "large messages", run: checkLargeMessages},
	{name: "rejected permanently", room: bannedRoom, run: checkRejection},
	{name: "rejected temporarily", room: busyRoom, run: checkRetry},
	{name: "unreliable messages", run: checkUnreliable},
	{name: "tunnel breaks", cutsTunnel: true, run: checkTunnelBreak, inject: func(_ *fixture, backends []*backend) {
		for _, b := range backends {
			b.tunnel.Reset()
		}
	}},
	{name: "banned while connected", run: checkBanWhileConnected, inject: func(w *fixture, backends []*backend) {
		for _, b := range backends {
			banPlayers(w.t, b)
		}
	}},
	{name: "banned before joining", oneLayout: true, prepare: banPlayers, run: expectClose(wire.CodeBanned, banReason)},
	{name: "expired token", oneLayout: true, prepare: useExpiredTokens, run: expectClose(wire.CodeBadToken, "has expired")},
	{name: "secret of another app", oneLayout: true, prepare: useAnotherSecret, run: expectClose(wire.CodeBadToken, "this app's secret")},
	{name: "token of another app", oneLayout: true, prepare: useTokensOfAnotherApp, run: expectClose(wire.CodeBadToken, "for another app")},
	{name: "message above the limit", oneLayout: true, prepare: limitMessageSize, run: checkMessageLimit},
	{name: "required version", prepare: requireNewVersion, run: checkRequiredVersion},
	{name: "wrong version", prepare: requireOldVersion, run: expectClose(wire.CodeBackendVersion, newVersion)},
	{name: "named region", oneLayout: true, prepare: nameRegions, run: checkNamedRegion},
	{name: "node dies", stopsNode: true, run: checkFailover, inject: func(w *fixture, _ []*backend) { w.nodes[0].Kill() }},
	{name: "node stops as planned", stopsNode: true, run: checkFailover, inject: func(w *fixture, _ []*backend) { w.nodes[0].Terminate() }},
}

// checkJoin checks the connection details that the client and the backend see.
func checkJoin(ctx context.Context, p *player) error {
	if _, err := p.awaitEvent(ctx, "the connection", func(e event) bool { return e.What == "connected" }); err != nil {
		return err
	}
	if p.node != 0 {
		return fmt.Errorf("connected to node %d", p.node)
	}
	if err := p.roundTrip(ctx, "hello"); err != nil {
		return err
	}
	joined := p.joins.All()
	if len(joined) != 1 || joined[0].Transport != p.transport || joined[0].Addr != "127.0.0.1" {
		return fmt.Errorf("the backend has seen %+v", joined)
	}
	return nil
}

// checkSharedRoom checks that the player receives every client's reliable broadcasts in order. The player must also receive
// at least one unreliable broadcast from each client.
func checkSharedRoom(ctx context.Context, p *player) error {
	const count = 50
	message := func(user string, i int) string { // the longer messages span several datagrams
		return fmt.Sprintf("*%s %d %s", user, i, strings.Repeat(".", 50*i))
	}
	if err := p.roundTrip(ctx, "hello"); err != nil {
		return err
	}
	p.ready()
	select { // wait until all clients have joined the room
	case <-p.faultInjected:
	case <-ctx.Done():
		return errors.New("the others have not joined")
	}
	messages := make([]string, count)
	for i := range messages {
		messages[i] = message(p.user, i)
	}
	if err := p.sendText(messages...); err != nil {
		return err
	}
	present := len(p.backend.players)
	last := fmt.Sprintf(" %d ", count) // a client sends this final number once it has received an unreliable message from every client
	for i, finished := 0, false; countSenders(p.broadcasts, last) < present; i++ {
		time.Sleep(time.Duration(i) * sendInterval) // back off, so that a busy machine can catch up
		if err := p.sendUnreliable(fmt.Appendf(nil, "~*%s %d", p.user, i)); err != nil {
			return err
		}
		if err := p.roundTrip(ctx, fmt.Sprint("after ", i)); err != nil {
			return fmt.Errorf("%w; %d of %d have sent unreliable messages, and %d their last one", err, countSenders(p.unreliable, ""), present, countSenders(p.broadcasts, last))
		}
		if !finished && countSenders(p.unreliable, "") == present {
			finished = true
			if err := p.sendText(message(p.user, count)); err != nil {
				return err
			}
		}
	}
	next := map[string]int{}
	for _, m := range p.broadcasts {
		user, _, _ := strings.Cut(m[1:], " ")
		if m != message(user, next[user]) {
			return fmt.Errorf("received %.40q, want number %d", m, next[user])
		}
		next[user]++
	}
	return nil
}

// countSenders returns the number of distinct clients that sent a message containing part.
func countSenders(messages []string, part string) int {
	users := map[string]bool{}
	for _, m := range messages {
		if strings.Contains(m, part) {
			user, _, _ := strings.Cut(m, " ")
			users[user] = true
		}
	}
	return len(users)
}

// checkLargeMessages exchanges a 1 MiB message in each direction, surrounded by small messages. A client with a lower size
// limit sends its largest possible message instead.
func checkLargeMessages(ctx context.Context, p *player) error {
	large := make([]byte, oneMiB)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(large)
	large[0] = 'x'
	if p.maxMessageSize > 0 {
		large = large[:p.maxMessageSize]
	}
	if err := p.sendText("before", string(large), "!", "after"); err != nil {
		return err
	}
	return p.awaitReply(ctx, "after") // also checks the earlier replies
}

func checkRejection(ctx context.Context, p *player) error {
	e, err := p.awaitEvent(ctx, "the refusal", func(e event) bool { return e.What == "closed" })
	if err != nil {
		return err
	}
	if joined := len(p.joins.All()); e.Code != 4600 || e.Reason != "You are banned" || joined != 1 {
		return fmt.Errorf("%v, after %d attempts", e, joined)
	}
	return nil
}

func checkRetry(ctx context.Context, p *player) error {
	p.mayGetGap = true // the second session starts with new numbers
	if _, err := p.awaitEvent(ctx, "a gap", func(e event) bool { return e.What == "gap" }); err != nil {
		return err
	}
	if err := p.roundTrip(ctx, "hello"); err != nil {
		return err
	}
	if joined := len(p.joins.All()); joined != 2 {
		return fmt.Errorf("joined after %d attempts", joined)
	}
	return nil
}

// checkUnreliable sends unreliable messages until ten have been echoed.
func checkUnreliable(ctx context.Context, p *player) error {
	if err := p.roundTrip(ctx, "hello"); err != nil {
		return err
	}
	filler := strings.Repeat(".", 990) // every transport supports unreliable messages of 1,000 bytes
	for i := 0; len(p.unreliable) < 10; i++ {
		if err := p.sendUnreliable(fmt.Appendf(nil, "~%08d %s", i, filler)); err != nil {
			return err
		}
		// Wait for a reliable echo, so that the loop does not flood the node.
		if err := p.roundTrip(ctx, fmt.Sprint("after ", i)); err != nil {
			return err
		}
	}
	if !slices.IsSorted(p.unreliable) || len(slices.Compact(slices.Clone(p.unreliable))) != len(p.unreliable) {
		return fmt.Errorf("duplicate or reordered unreliable messages: %.12q", p.unreliable)
	}
	return nil
}

// checkTunnelBreak checks that the client receives every reply although the tunnel breaks.
func checkTunnelBreak(ctx context.Context, p *player) error {
	if err := p.sendThroughFault(ctx); err != nil {
		return err
	}
	return p.roundTrip(ctx, "after the break")
}

// failoverLimit is the time limit for reaching another node. It includes time for the backend to reconnect.
const failoverLimit = 10 * time.Second

// checkFailover checks that the client reconnects to another node and can exchange messages again.
func checkFailover(ctx context.Context, p *player) error {
	if err := p.sendThroughFault(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, failoverLimit) // start the clock only after the fault
	defer cancel()
	for p.node == 0 {
		if _, err := p.awaitEvent(ctx, "another node", func(e event) bool { return e.What == "connected" }); err != nil {
			return err
		}
	}
	return p.roundTrip(ctx, "at another node")
}

package agent

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
)

// answerTimeout limits the agent's own short tests of a server, such as the request of upstream.answers.
const answerTimeout = time.Second

// dial makes one attempt to open the session's WebSocket to the server, and returns the connection or the reason for the failure. It
// tells the server's hang watch and health of the result, and logs a warning if the server cannot be reached. Unless the result shows that
// the server is down, it wakes a Join that waits for the server. A failure that the server's warm-up explains becomes errWarmingUp.
func (r *relay) dial() (*serverConn, error) {
	ctx, cancel := context.WithCancel(r.ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		r.watchHandshake(ctx)
		cancel()
	})

	if r.upgrade.isPending { // no node limits the wait of any other session
		defer r.server.hang.limit.beginRequest()()
	}
	isWarming := r.server.warmUp.lasts()
	r.server.hang.beginWait()
	conn, err := dialServer(ctx, r.url, websocket.Options{
		Header: r.header, Host: r.host, Protocol: strings.Join(r.upgrade.offered, ", "), ReadRefusal: r.upgrade.passesRefusal(),
		Extensions: r.upgrade.extensions,
	})
	r.server.hang.endWait(isAnswer(err) || isTurnedAway(ctx, err))
	r.wasRead = isUpgradeLeftOpen(err) || r.wasRead && !isAnswer(err)

	if err == nil {
		r.server.hang.watchSocket(r.url, conn)
	}
	cancel()
	watching.Wait()

	if err != nil && (r.ctx.Err() != nil || r.upgrade.passesRefusal() && errors.Is(err, context.Canceled)) {
		return nil, err
	}
	if isWarming && r.server.warmUp.holdsUpgrade(err) {
		return nil, errWarmingUp
	}

	if r.upgrade.passesRefusal() && isDropped(err) && r.server.health.isRunning(r.ctx) {
		err = errServerDropped
	}
	if status, ok := errors.AsType[websocket.StatusError](err); ok {
		r.agent.warnOfStatus(r.ctx, r.server, int(status))
	}
	explained := r.upgrade.explainDial(err)
	if isRefused := errors.Is(explained, errRefusedUpgrade); err != nil && !isRefused {
		r.agent.warnOfFailure(r.ctx, r.server, "cannot connect to the WebSocket server; check that the server is running at the agent's URL", err)
	} else if isRefused && meansDown(err) && r.server.answers(r.ctx) {
		err = explained // 503 concerns only this client, as with a room that is full
	}

	r.server.health.dialed(err)
	if !meansDown(err) {
		chans.Wake(r.responded)
	}
	return conn, explained
}

// isAnswer reports whether err, a result of dialServer, shows a response of the server: a success, a rejection or any HTTP status.
func isAnswer(err error) bool { return hasStatus(err) || !meansDown(err) }

func hasStatus(err error) bool {
	_, ok := errors.AsType[websocket.StatusError](err)
	return ok
}

// watchHandshake runs beside a dial, and returns when the dial should be given up: the client has left, or the server answers other
// clients but not this one. After each slowHandshake without any answer, it marks the server as down but keeps waiting, because a paused
// server answers once it continues.
//
// If the client has chosen the path, the server may simply ignore that path. watchHandshake then tests the server with a GET before it
// marks it as down, and gives up only when the client has left. The client's node limits that wait.
func (r *relay) watchHandshake(ctx context.Context) {
	a := r.agent
	for chans.Sleep(ctx, a.slowHandshake) {
		answered := r.server.health.hasAnswered(a.slowHandshake / 2)
		left := chans.IsClosed(r.left)
		if !r.upgrade.passesRefusal() && (answered || left) {
			return
		}

		if r.upgrade.passesRefusal() && !answered {
			answered = r.server.answers(ctx) || ctx.Err() != nil
		}
		if !answered {
			r.server.health.dialed(context.DeadlineExceeded)
		}
		if left {
			return
		}
	}
}

// answers sends a GET to the server's configured URL, which no client has chosen. It reports whether the server responds within
// answerTimeout, and not with a gateway's status that means that the server is down.
func (s *upstream) answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	u, err := roomURL(s.url, "")
	if err != nil {
		return false
	}
	status, err := s.get(ctx, u, http.Header{})
	return err == nil && !meansDown(websocket.StatusError(status))
}

package agent

import (
	"context"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file lets a room move to another agent without loss. It holds back a join until the server has responded, delivers queued messages
// before a move, and remembers how long the sessions of departed rooms have waited for a server.

const (
	// firstConnectionWait is how long a room's first session may wait in Join for a server that is down. That is long enough for
	// restartGrace to pass, and for the room's move to begin.
	firstConnectionWait = restartGrace + 3*time.Second
	// moveStopTime is the time from the start of a move until the room's process is killed. A node takes the room after 10 s.
	moveStopTime = 8 * time.Second
)

var errMovedUndelivered = &sdk.CloseError{Code: wire.CodeRestart, Reason: "The room moved before its server received all messages; reconnect"}

// delayJoin blocks Join while the room can still move without loss. With a shared server, only a room's first session waits, until the
// server has responded or firstConnectionWait has passed. With a process for each room, a session waits until the process is ready.
// delayJoin returns true, unless a move has begun meanwhile and it has released the room.
func (a *Agent) delayJoin(room *sdk.Room, r *relay) (stays bool) {
	if a.servers.delaysFirstJoin() {
		return len(room.Sessions()) > 1 || a.awaitServer(room, r)
	}
	defer a.moveRequests.Delete(room)
	return r.roomServer.awaitStart(a.moveRequest(room), a.flushing)
}

// awaitServer blocks Join until the server has responded to the room's first session, or the session or the agent stops, but at most for
// firstConnectionWait. The agent acknowledges no message meanwhile, so the room can move without loss. If a move begins, awaitServer
// releases the room and returns false.
func (a *Agent) awaitServer(room *sdk.Room, r *relay) bool {
	defer a.moveRequests.Delete(room)
	select {
	case <-a.moveRequest(room):
		return room.Release() != nil
	case <-r.responded:
	case <-r.ctx.Done():
	case <-a.flushing:
	case <-time.After(firstConnectionWait):
	}
	return true
}

func (a *Agent) moveRequest(room *sdk.Room) chan struct{} {
	request, _ := a.moveRequests.LoadOrStore(room, make(chan struct{}, 1))
	return request.(chan struct{})
}

// prepareMove is the Moving handler. It wakes a Join that waits for the server, delivers the room's queued messages, and closes the
// sessions whose messages it cannot deliver in time. It then stops the room's process, if it has one.
func (a *Agent) prepareMove(room *sdk.Room) {
	defer a.moveRequests.Delete(room)
	chans.Wake(a.moveRequest(room))
	stopCtx, cancel := context.WithTimeout(context.Background(), moveStopTime)
	defer cancel()

	var m *match
	_ = room.Do(func() { // fails if the room is already released
		m = useOf(room).match
		useOf(room).leaving.Broadcast()
		wait := flushTimeout
		if a.servers.takesNoMessages() {
			// The server has failed and reads no messages, so waiting for their delivery would only delay the move.
			wait = 0
		}

		ctx, cancel := context.WithTimeout(room.Context(), wait)
		defer cancel()
		var flushes sync.WaitGroup
		for _, s := range room.Sessions() {
			flushes.Go(func() { s.Data.(*relay).flush(ctx, errMovedUndelivered) })
		}
		flushes.Wait()
	})

	if m != nil {
		m.stop(stopCtx)
	}
}

// outageTTL is how long the agent remembers a departed session's wait for a server, because its room may return from another agent whose
// server has failed too.
const outageTTL = 4 * failureTTL

// outages remembers for how long the sessions of departed rooms have had no server. A room that every server refuses moves
// between the agents, and its sessions would wait for ever if each visit restarted Config.ServerWait. The time at other agents
// does not count, because their servers may have served the room.
type outages struct{ waited sync.Map } // maps a clientKey to a *time.Duration

type clientKey struct {
	user string
	id   wire.ClientID
}

func (o *outages) suspend(client clientKey, since time.Time) {
	waited := new(time.Since(since))
	o.waited.Store(client, waited)
	time.AfterFunc(outageTTL, func() { o.waited.CompareAndDelete(client, waited) })
}

// resume returns the time from which a client's wait for a server counts, which is normally now. If a wait was recorded when the client's
// room left this agent, it deletes that record, and returns now minus that wait.
func (o *outages) resume(client clientKey) time.Time {
	waited, ok := o.waited.LoadAndDelete(client)
	if ok {
		return time.Now().Add(-*waited.(*time.Duration))
	}
	return time.Now()
}

package agent

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// servers is the interface that gives each room its server. In the implementation *shared, all rooms have the same server, which the agent
// does not run. In *perRoom, each room has a process of its own. All methods are safe for concurrent use.
type servers interface {
	// create returns the server for a room that a user creates with data, and enter the server for a session or a request. Both may start
	// the room's process, or return a refusal. They run in the room's handlers, after roomUse.begin. After a success, the caller must call
	// roomServer.leave.
	create(room *sdk.Room, data []byte) (roomServer, error)
	enter(room *sdk.Room, user, addr string, flags wire.RequestFlags) (roomServer, error)
	// takeOver is called in NewRoom for each room that no user is creating. If another agent has failed to start the room's process,
	// *perRoom starts it here. Otherwise takeOver does nothing.
	takeOver(room *sdk.Room)
	// sendElsewhere releases a room that enter has refused with err, if another agent should take it, and reports whether it has.
	sendElsewhere(room *sdk.Room, err error) bool

	// delaysFirstJoin reports whether a room's first session waits in Join for its server, so that the room can move without loss
	// if that server is down. It is true for *shared, and false for *perRoom.
	delaysFirstJoin() bool
	// hangs reports whether the shared server has stopped answering, so that requests would not end by themselves. For perRoom, it is false.
	hangs() bool
	// takesNoMessages reports whether the shared server has failed, so that a move need not wait for the queues. For perRoom, it is false.
	takesNoMessages() bool

	// watch keeps the backend's health up to date until ctx ends. With perRoom, it also ends the processes of an agent without a lease.
	watch(ctx context.Context, backend *sdk.Backend)

	// The agent stops by calling finish, stop and close, in this order.

	// finish waits for the work that may delay a stop, for at most FinishWithin. *shared waits for the open requests, and *perRoom for the
	// running rooms. finish calls stopRetries once, when requests should no longer wait for their server.
	finish(ctx context.Context, backend *sdk.Backend, stopRetries func())
	// stop ends the servers that the agent has started. The sessions' queues are flushed by then, and the tunnel is still open.
	stop()
	// close runs after the last session and request. It closes the shared server's idle connections, or waits for all matches to end.
	close()
}

// roomServer is a room's server as its sessions and requests see it: the shared one, or a visit to the room's match.
type roomServer interface {
	// find returns the upstream to connect to, and waits for one if necessary. last is the caller's previous result, or nil. isNew
	// means that the caller must switch to the upstream's host and port, and restart its Config.ServerWait. wasRead states that last has
	// read the caller's request without an answer. If last was a process that has crashed, find then fails.
	find(ctx context.Context, last *upstream, wasRead bool) (server *upstream, isNew bool, err error)
	// awaitStart blocks Join while the room's own server starts, or until stopping is closed. If moving is signaled first, it releases
	// the room and returns false.
	awaitStart(moving, stopping <-chan struct{}) (stays bool)
	// explainBreak returns the close error for a client whose connection to server has broken, or nil if the break is not final. Only the
	// end of a match is final, so it may wait up to exitWait for a room's process to exit.
	explainBreak(ctx context.Context, server *upstream) *sdk.CloseError
	// leave ends a session's or request's use of the room, which is released once it is unused. ttl is how long to keep the room
	// afterwards, which depends on how the server treated the client. A match chooses that time itself.
	leave(use *roomUse, ttl time.Duration)
}

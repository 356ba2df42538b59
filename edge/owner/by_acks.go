package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/tunnel"
)

const (
	// departedTTL is how long a closed session's unacknowledged messages count as in flight, since their acknowledgements no longer arrive.
	departedTTL = 30 * time.Second
	maxDeparted = 10_000
)

// departedMessages holds the unacknowledged messages of a backend's closed sessions.
type departedMessages = env.Expiring[room.Sender, room.InFlight]

// byAcks identifies a message that crashes its backends, by looking at what one tunnel's backend has not acknowledged. It is the owner
// node's part of the rules in edge/room/by_acks.go, and is safe for concurrent use.
//
// A traced tunnel has a byAcks too, because it may get messages that the crashes of other backends have made suspect.
type byAcks struct {
	// These fields are constant before any room uses the tunnel.
	conn     *backendConn
	deps     *Deps
	log      *room.InFlightLog // this node's log
	isolator *room.Isolator    // lets one suspect message at a time reach the backend
	departed *departedMessages // shared with the backend, so that they outlast the tunnel; nil until Tunnel.bind
}

// suspectTurn holds a session's turn to send a message that may have crashed earlier backends, or its wait for that turn. The room's
// lock guards it, except for the Isolation.
type suspectTurn struct {
	room.Isolation           // holds the tunnel's turn while a suspect message is in flight
	wait           *turnWait // nil until a suspect message has waited on the current tunnel
}

// A turnWait names a message that is suspected of a crash and waits to be sent alone, and signals the end of that wait. It is constant.
type turnWait struct {
	seq   uint64
	ready chan struct{} // closed when the message has its turn, or waits no longer
}

// resumed marks those messages of a resumed session that may have crashed an earlier backend, so that they are sent one at a time. It also
// forgets the session's wait for such a turn on an earlier tunnel.
func (x *byAcks) resumed(info *tunnel.Session, messages *delivery.ToBackend, turn *suspectTurn) {
	messages.Suspect(x.log.LastSuspect(x.conn.process.App, info))
	turn.wait = nil
}

// awaitTurn lets only one message that may have crashed earlier backends reach the backend at a time. It does not block: it returns nil if
// message seq may be sent now, and otherwise a channel that is closed when the caller should ask again. After Config.Hold, or once the
// tunnel has ended, the result is nil even if the message has not got its turn.
func (x *byAcks) awaitTurn(turn *suspectTurn, seq uint64) <-chan struct{} {
	if turn.wait == nil || turn.wait.seq != seq {
		ready := make(chan struct{})
		turn.wait = &turnWait{seq, ready}
		x.conn.env.Go(func(ctx context.Context) {
			defer close(ready)
			select {
			case x.isolator.Turn <- struct{}{}:
				turn.Begin(x.isolator)
			case <-time.After(x.conn.env.Config.Hold):
			case <-x.conn.ended:
			case <-ctx.Done():
			}
		})
	}

	select {
	case <-turn.wait.ready:
		return nil
	default:
		return turn.wait.ready
	}
}

// noteDeparture remembers a closing session's unacknowledged messages, so that they are reported as in flight if the tunnel ends within
// departedTTL. The session's client may resend them.
func (x *byAcks) noteDeparture(f room.InFlight) {
	earlier := x.departed.Take(f.Sender)
	x.departed.Add(f.Sender, merge(earlier, f), departedTTL)
}

// report tells all nodes which messages were in flight on a tunnel that has ended. The callback returns those of the tunnel's open
// sessions. The report is empty if the backend's trace of handler calls has already judged the crash, if the isolator has given up, or with
// Config.NameCrashesOnly. It is still sent, so that the clients' nodes do not count the crash themselves.
func (x *byAcks) report(wasTraced bool, open func() []room.InFlight) {
	c := x.conn
	var report []room.InFlight
	if !wasTraced && !x.isolator.GaveUp() && !c.env.Config.NameCrashesOnly {
		report = x.takeUnacknowledged(open)
	}
	x.announce(report)
}

func (x *byAcks) announce(report []room.InFlight) {
	c := x.conn
	x.log.Add(c.process.App, c.Backend, report)
	x.deps.Remote.AnnounceInFlight(c.process.App, c.Backend, report)
}

// takeUnacknowledged returns one range for each client that has unacknowledged messages, from its open sessions, which the callback
// supplies, and its recently closed ones. It clears the record of the closed sessions.
func (x *byAcks) takeUnacknowledged(open func() []room.InFlight) (report []room.InFlight) {
	all := x.departed.TakeAll()
	for _, f := range open() {
		all[f.Sender] = merge(all[f.Sender], f)
	}

	for _, f := range all {
		if f.First <= f.Last {
			report = append(report, f)
		}
	}
	return report
}

// merge combines the ranges of unacknowledged messages from two sessions of one client, by taking the higher start and the higher end. It
// returns the newer range unchanged if the old one is zero or from another epoch.
func merge(old, f room.InFlight) room.InFlight {
	if old.Epoch == f.Epoch {
		f.First = max(f.First, old.First)
		f.Last = max(f.Last, old.Last)
	}
	return f
}

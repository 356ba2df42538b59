package owner

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/crashes"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file identifies the calls that can be refused to a room which crashes its backends, and tells all nodes of refusals.

// callOf returns the call that opening a session causes, or the zero Call.
func callOf(s *tunnel.Session) crashes.Call {
	if s == nil || s.Kind == tunnel.Wake {
		return crashes.Call{}
	}
	if !s.Kind.IsRequest() {
		return joinCall(s.Room, s.User)
	}
	var join wire.JoinBody
	var head wire.RequestHead
	_ = join.Decode(s.Join) // a node has encoded both
	_ = head.Decode(join.Request)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", s.User, head.Method, head.Target, head.Headers.Get("Idempotency-Key")))
	return crashes.Call{Handler: wire.HandlerRequest, Source: [16]byte(sum[:])}
}

// joinCall ignores the client, because a user who reloads a page returns as another one.
func joinCall(id wire.RoomID, user string) crashes.Call {
	return crashes.Call{Handler: wire.HandlerJoin, Source: room.SenderOf(&tunnel.Session{Room: id, User: user})}
}

func (o *Owner) publish(report crashes.Report) {
	if o.env.Table.Level() >= placement.CrashesLevel {
		o.rooms.Crashes.Add(report, time.Now())
		o.Remote.AnnounceCrash(report)
	}
}

// LiftRefusals lets a room's calls reach its backends again, on all nodes. It returns false if none is refused.
func (o *Owner) LiftRefusals(key room.Key) bool {
	record := o.rooms.Crashes.Lookup(key.App, key.ID, time.Now()).Record
	if !record.HasFatalCall() || record.Lifted {
		return false
	}
	record.Lifted = true
	o.publish(crashes.Report{Header: crashes.Header{App: key.App}, Records: []crashes.Record{record}})
	return true
}

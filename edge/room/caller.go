package room

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// An Endpoint is the client's end of a Channel: a [Session] or a [Request]. Callers hold the room's lock, except for Deliver and Acked.
type Endpoint interface {
	// Description returns what the backend learns. The path sets its Channel and Gen.
	Description() *tunnel.Session
	// Deliver queues a message for the client.
	Deliver(b *Batch, payload []byte, unreliable bool)
	// Acked is called when the backend has handled the client's messages up to seq.
	Acked(b *Batch, seq uint64)
	// ChannelReady is called when a channel to a peer starts to carry messages.
	ChannelReady()
	// Interrupted is called when the peer asks to pause the client's messages.
	Interrupted()
	// PathLost is called when the path to a peer has ended.
	PathLost(how delivery.Loss)
	// Kick ends the channel on behalf of the backend or its node.
	Kick(code wire.Code, reason string)
}

// caller is what a Session and a Request have in common: each waits until its room has a backend, and then has a channel.
type caller struct {
	// Info describes the caller to the backend.
	Info tunnel.Session

	room    *Room
	output  Output
	version versionWish

	channel     Channel         // nil until the caller is admitted
	closeReason *client.Refusal // why the caller has ended, or nil
	wake        chan struct{}   // wakes the goroutine that sends the client's messages; nil until it first waits
	index       int             // position in Room.sessions or Room.requests
}

// newcomer is a caller that waits for a ready path.
type newcomer struct {
	*caller
	home  string // the region that the client has named
	enter func() // adds the caller to its room, and opens its channel
}

// Description implements Endpoint.
func (c *caller) Description() *tunnel.Session { return &c.Info }

func (c *caller) position() *int { return &c.index }

// without removes item from the list that its position refers to, and moves the last one into its place.
func without[T interface{ position() *int }](list []T, item T) []T {
	at, last := *item.position(), len(list)-1
	*list[last].position() = at
	list[at] = list[last]
	return slices.Delete(list, last, last+1)
}

// checkJoin returns a refusal if the room is known not to exist, or if the cluster is too old for q.
func (g *Registry) checkJoin(q *client.JoinRequest) *client.Refusal {
	if _, denied := g.denied.Get(Key{q.App, q.Room}); denied {
		return Refusal(wire.CodeRoomNotFound)
	}
	if q.BackendVersion != "" && g.env.Table.Level() < placement.VersionsLevel {
		return &client.Refusal{Code: wire.CodeTryLater, Reason: reasonVersionsDisabled}
	}
	if len(q.Request) > 0 && g.env.Table.Level() < placement.RequestsLevel {
		return refusalOldCluster
	}
	return nil
}

// describe fills in a new caller.
func (g *Registry) describe(c *caller, q *client.JoinRequest) {
	body := wire.JoinBody{
		Room: []byte(q.RoomName), Name: []byte(q.Name), Data: q.Data, Transport: []byte(q.Transport),
		RTTMs: uint32(q.RTT.Milliseconds()), Version: []byte(q.Version), Request: q.Request, RoomRules: q.RoomRules,
	}
	if q.Addr.IsValid() {
		body.Addr = []byte(q.Addr.WithZone("").String())
	}
	if q.Transport == wire.AgentTransport {
		body.Version = []byte(wire.AgentControlVersion)
	}
	c.version.text, c.version.inQuery = q.BackendVersion, q.VersionInQuery
	c.Info = tunnel.Session{
		Room: q.Room, User: q.User, Client: q.Client, Resumed: q.Resumed, Kind: tunnel.KindOf(&body),
		Conn: wire.ConnID{Node: g.env.Node, Seq: g.lastConn.Add(1)},
	}
	if len(q.Request) > 0 {
		c.Info.Join = body.Append(make([]byte, 0, 128+len(q.Data)+len(q.Request)))
	} else {
		c.Info.Join = bytes.Clone(body.Append(make([]byte, 0, 128))) // the clone drops the spare capacity
	}
	if q.Client == (wire.ClientID{}) {
		_, _ = rand.Read(c.Info.Client[:]) // never fails
	}
}

// admit adds a caller to its room, and waits until it has a channel.
func (g *Registry) admit(ctx context.Context, c newcomer, q *client.JoinRequest) *client.Refusal {
	key := Key{q.App, q.Room}
	g.Update(key, func(r *Room) {
		c.room = r
		// The room's lock ensures that either this check or CloseBanned sees a concurrent ban.
		c.closeReason = g.CheckBan(q.App, q.User)
		if c.closeReason != nil {
			return
		}
		if !r.HasClients() && !r.placing && g.Row(key).Backend == 0 && c.Info.Kind != tunnel.Wake && !g.allowUnknownRoom(q) {
			g.env.Stats.JoinsRateLimited.Add(1)
			c.closeReason = &client.Refusal{Code: wire.CodeTryLater, Reason: "too many connections to unknown rooms, try later", RateLimited: true}
			return
		}
		r.joining = append(r.joining, c)
		r.placeTried = false // this client may need another version, or the leader no longer keeps free rooms after a recovery
	})
	return c.awaitAdmission(ctx, q)
}

func (g *Registry) allowUnknownRoom(q *client.JoinRequest) bool {
	if g.env.Config.ExemptLoopback && q.Addr.Unmap().IsLoopback() {
		return true
	}
	var head wire.RequestHead
	isServer := head.Decode(q.Request) == nil && head.Flags&wire.RequestServer != 0
	now := time.Now()
	if isServer { // it acts for all users of its app
		return g.perApp.Allow(q.App, now)
	}
	return g.perAddr.Allow(q.Addr, now) && (q.User == "" || g.perUser.Allow(appUser{q.App, q.User}, now)) && g.perApp.Allow(q.App, now) &&
		g.Spare.Allow(Key{q.App, q.Room}, g.env.Consumer(q.App).AsUser(q.User).From(q.Addr))
}

// awaitAdmission blocks until reconcile admits c, or returns the reason why the join failed. The caller must not
// hold the room's lock.
func (c *caller) awaitAdmission(ctx context.Context, q *client.JoinRequest) (refusal *client.Refusal) {
	r := c.room
	r.Lock()
	if c.channel != nil {
		r.Unlock()
		return nil
	}
	wake := make(chan struct{}, 1)
	c.wake, refusal = wake, c.closeReason
	r.Unlock()
	if refusal != nil {
		return refusal
	}
	if q.Out != nil {
		q.Out.Waiting()
	}
	select {
	case <-wake:
	case <-time.After(r.admissionWait(q)):
		r.env.Stats.JoinsTimedOut.Add(1)
		r.registry.NoteRejection(r.App)
		refusal = c.noBackendRefusal()
	case <-ctx.Done():
		refusal = Refusal(wire.CodeGoingAway)
	case <-r.env.Done():
		refusal = Refusal(wire.CodeRestart)
	}
	r.env.Slots.Pass() // a backend that attaches wakes all its joins at once
	r.Update(func() {
		if c.channel != nil {
			refusal = nil
			return
		}
		refusal = cmp.Or(c.closeReason, refusal)
		r.joining = slices.DeleteFunc(r.joining, func(other newcomer) bool { return other.caller == c })
	})
	return refusal
}

func (r *Room) rejectJoins(why *client.Refusal) {
	for _, c := range r.joining {
		c.closeReason = why
		chans.Wake(c.wake)
	}
	r.joining = nil
}

// prepareWait lets the events of c interrupt the wait that follows a.
func (c *caller) prepareWait(a *SendState) {
	if c.wake == nil {
		c.wake = make(chan struct{}, 1)
	}
	a.wake = c.wake
}

// admitNext admits the oldest newcomer, or rejects it if the backend cannot serve it.
func (r *Room) admitNext(row Row) {
	if row.Backend != r.row.Backend { // a path to a peer can outlive its row
		row = r.row
	}
	c := r.joining[0]
	r.joining[0] = newcomer{}
	if len(r.joining) == 1 {
		r.joining = r.joining[:0] // keeps the capacity
	} else {
		r.joining = r.joining[1:]
	}
	c.closeReason = c.checkBackend(row)
	if c.closeReason != nil {
		chans.Wake(c.wake)
		return
	}
	r.SetNameFromJoin(c.Info.Join)
	c.enter()
}

// checkBackend returns a refusal if the backend in row cannot serve the caller. Only the owner node knows a native backend's features.
func (c *caller) checkBackend(row Row) *client.Refusal {
	switch {
	case c.Info.Kind != tunnel.Player && !row.Native:
		return refusalLegacyBackend
	case c.Info.Kind == tunnel.StreamedRequest && !c.room.path.StreamsBodies():
		return &client.Refusal{Code: wire.CodeNoProxy}
	}
	return c.checkVersion(row)
}

// openChannel opens e, which has c embedded, on the room's path. next is the number of its next message.
func (c *caller) openChannel(e Endpoint, next uint64, previous Channel) {
	c.Info.Epoch, c.Info.Next = c.room.row.Epoch, next
	c.channel = c.room.path.Open(e, previous)
	c.settleVersion()
	chans.Wake(c.wake)
}

// startOver closes a channel that no handler has seen. The caller gets new IDs, so that the channel's last frames cannot concern it.
func (c *caller) startOver() {
	c.channel.Close(wire.CodeGoingAway)
	c.Info.Conn.Seq = c.room.registry.lastConn.Add(1)
	_, _ = rand.Read(c.Info.Client[:]) // never fails
}

package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/edge/bridge"
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file creates rooms. Every create takes the same steps: it commits a row, sends the room to the row's backend, and removes
// the row again if that fails. The cluster's feature level decides on the rest:
//
//	                       from placement.FinalCreateLevel   below that level
//	the row begins         firm                              pending, so that no client can join
//	the backend accepts    nothing is left to do             confirmPending
//	the create fails       Placer.Abandon                    removePending
//
// The level may rise during a create. So the row itself says whether it needs a confirmation, and each try to remove it reads the
// level again.

const (
	// triesPerRound limits the rows that a create commits before it gives up or waits for a backend.
	triesPerRound = 3
	// maxUnanswered limits the backends that get one create and do not answer, because its handler may crash them.
	maxUnanswered = 3
	// createBackoff is the pause between rounds while a backend is in the table but has no tunnel.
	createBackoff = 100 * time.Millisecond
)

var (
	errRefused  = errors.New("backend did not accept the room")
	errNoTunnel = errors.New("backend has no tunnel")
	// errEnded and errSilent mean that a backend may have got the room.
	errEnded  = fmt.Errorf("%w any more", errNoTunnel)
	errSilent = errors.New("backend did not answer in time")
)

// roomCreator creates rooms on the backends of any node. It is safe for concurrent use, and its fields never change.
type roomCreator struct {
	env     *env.Env
	rooms   *room.Registry
	owner   *owner.Owner   // leads to the backends on this node
	bridge  *bridge.Bridge // leads to the others
	lobbies *lobbyStore
}

// newRoom is the row that one try has committed.
type newRoom struct {
	placement.Placed
	app wire.AppID
}

// Create tries rounds of backends until one accepts the room. While the app has no usable backend, it waits up to
// Config.BackendWait for one.
func (c *roomCreator) Create(ctx context.Context, q *api.CreateRequest) (wire.RoomID, error) {
	if q.BackendVersion != "" && c.env.Table.Level() < placement.VersionsLevel {
		return 0, api.ErrVersionsDisabled
	}
	start := time.Now()
	changed := make(backendSignal, 1)
	var timeout <-chan time.Time
	var failures createFailures
	for {
		var backoff <-chan time.Time
		id, err := c.tryBackends(ctx, q, &failures)
		switch {
		case err == nil:
			c.env.Stats.Creates.Add(1)
			c.env.Stats.CreateTime.Observe(time.Since(start))
			return id, nil
		case errors.Is(err, errNoTunnel):
			backoff = time.After(createBackoff)
		case !errors.Is(err, placement.ErrNoBackend):
			return 0, err
		}
		if timeout == nil {
			timeout = time.After(c.env.Config.BackendWait)
			c.rooms.Waiters.Subscribe(q.App, changed)
			defer c.rooms.Waiters.Unsubscribe(q.App, changed)
			continue // a backend may have attached before the subscription
		}
		select {
		case <-changed:
		case <-backoff:
		case <-timeout:
			c.rooms.Waiters.NoteRejection(q.App)
			return 0, api.ErrNoBackend
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-c.env.Done():
			return 0, api.ErrBusy
		}
	}
}

// backendSignal is a room.Subscriber that wakes a waiting Create call when the app's backends change.
type backendSignal chan struct{}

func (s backendSignal) BackendsChanged() { chans.Wake(s) }

// tryBackends runs one round. Each of its tries commits a row with a new room ID, and avoids the backend of the previous try.
func (c *roomCreator) tryBackends(ctx context.Context, q *api.CreateRequest, failures *createFailures) (wire.RoomID, error) {
	if c.env.Draining.Load() {
		return 0, api.ErrBusy
	}
	request := placement.CreateRequest{App: q.App, Region: cmp.Or(q.Region, c.env.Config.Region), Version: q.BackendVersion}
	request.Home = cmp.Or(q.Home, c.lobbyHome(q))
	failures.beginRound()
	for {
		placed, err := c.env.Placer.Create(ctx, request)
		if errors.Is(err, placement.ErrTooManyRooms) {
			return 0, api.ErrTooManyRooms
		} else if err != nil {
			return 0, fmt.Errorf("place new room: %w", err)
		}
		err = c.completeCreate(ctx, newRoom{placed, q.App}, q)
		if err == nil {
			return placed.Room, nil
		} else if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		c.env.Stats.CreatesRetried.Add(1)
		if err := failures.add(placed.Backend, err); err != nil {
			return 0, err
		}
		request.Avoid = placed.Backend
	}
}

// createFailures decides when one create stops trying, and with which error.
type createFailures struct {
	unanswered int // tries of all rounds that a backend may have got, and has not answered

	// These fields describe the current round.
	tries       int            // that have failed; at most triesPerRound
	lastBackend wire.BackendID // of the latest one, or 0
	result      error          // what the round ends with; errNoTunnel until a backend has been reached
}

func (f *createFailures) beginRound() {
	*f = createFailures{unanswered: f.unanswered, result: errNoTunnel}
}

// add records a failed try. It returns nil if another follows, and otherwise the round's error. Only errNoTunnel leads to
// another round.
func (f *createFailures) add(backend wire.BackendID, err error) error {
	if errors.Is(err, errEnded) || errors.Is(err, errSilent) {
		f.unanswered++
	}
	if f.unanswered == maxUnanswered {
		return api.ErrNoBackend
	}
	if backend == f.lastBackend && errors.Is(err, errNoTunnel) {
		return err // the app has no other backend
	}
	if errors.Is(err, api.ErrTooBig) || errors.As(err, new(api.KindError)) {
		f.result = err
	} else if errors.Is(f.result, errNoTunnel) && !errors.Is(err, errNoTunnel) {
		f.result = api.ErrNoBackend
	}
	f.lastBackend = backend
	f.tries++
	if f.tries == triesPerRound {
		return f.result
	}
	return nil
}

// lobbyHome returns the region of a lobby if it counts as a named home. Hathora's clients must send a region, so it does not if the
// cluster lacks that region, or if the app's rooms follow their players.
func (c *roomCreator) lobbyHome(q *api.CreateRequest) string {
	if q.Region == "" {
		return ""
	}
	app, _ := c.env.Table.App(q.App)
	isKnown := slices.ContainsFunc(c.env.Table.NodeInfos(), func(n placement.NodeInfo) bool { return n.Region == q.Region })
	if !isKnown || app.Settings.FollowPlayers {
		return ""
	}
	return q.Region
}

// completeCreate sends a new room to its backend. On failure it takes the room back, and removes its row.
func (c *roomCreator) completeCreate(ctx context.Context, n newRoom, q *api.CreateRequest) error {
	isPending := c.rooms.Row(room.Key{App: n.app, ID: n.Room}).Pending
	backend := c.connect(n.Backend)
	err := errNoTunnel
	if backend != nil {
		err = c.sendRoom(ctx, backend, n, q)
	}
	if err == nil && isPending {
		err = c.confirmPending(ctx, n, q.BackendVersion)
	}
	if err == nil {
		if q.Lobby != nil {
			c.lobbies.add(n.app, n.Room, *q.Lobby)
		}
		return nil
	}
	if t := c.owner.Tunnel(n.Backend); t != nil { // the owner node does this for a remote backend
		t.Conn.CancelCreate(n.Room, n.Epoch)
	}
	if backend != nil {
		backend.Disown(n.Room, n.Epoch)
	}
	c.rollBack(n)
	return err
}

// connect returns the tunnel or flow that leads to a backend, or nil if this node cannot reach the backend.
func (c *roomCreator) connect(id wire.BackendID) owner.Creator {
	if t := c.owner.Tunnel(id); t != nil {
		return t
	}
	out := c.bridge.Connect(id)
	if out == nil {
		return nil
	}
	return out
}

// sendRoom sends a new room to its backend and waits for the reply.
func (c *roomCreator) sendRoom(ctx context.Context, backend owner.Creator, n newRoom, q *api.CreateRequest) error {
	replies := make(chan owner.CreateReply, 1)
	backend.Create(n.Room, n.Epoch, q.User, q.Data, func(reply owner.CreateReply) { replies <- reply })
	select {
	case reply := <-replies:
		return errorOfReply(reply)
	case <-time.After(c.env.Config.AcceptWait):
		c.env.Stats.CreatesTimedOut.Add(1)
		return errSilent
	case <-backend.Done():
		return errEnded
	case <-ctx.Done():
		return ctx.Err()
	}
}

func errorOfReply(reply owner.CreateReply) error {
	switch reply.Code {
	case 0:
		return nil
	case wire.CodeNoBackend:
		return errNoTunnel
	case owner.CodeTunnelEnded:
		return errEnded
	case wire.CodeTooBig:
		return api.ErrTooBig
	case wire.CodeUnknownKind:
		return api.KindError(strings.ToValidUTF8(reply.Reason, ""))
	}
	return errRefused
}

// rollBack removes the row of a room that could not be created, and waits up to Config.AcceptWait for the commit. It keeps
// retrying temporary failures in the background, because the leader never cleans up the pending rows of a live node.
func (c *roomCreator) rollBack(n newRoom) {
	done := make(chan struct{})
	c.env.Go(func(ctx context.Context) {
		defer close(done)
		for {
			err := c.removeRow(ctx, n)
			if err == nil {
				return
			}
			c.env.LogFailedProposal("release", n.app, n.Room, err)
			temporary := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, placement.ErrUnknown)
			if !temporary || !chans.Sleep(ctx, createBackoff) {
				return
			}
		}
	})
	select {
	case <-done:
	case <-time.After(c.env.Config.AcceptWait):
	case <-c.env.Done():
	}
}

// removeRow removes a row together with the reminder that the backend may have pinned by now.
func (c *roomCreator) removeRow(ctx context.Context, n newRoom) error {
	if c.env.Table.Level() < placement.FinalCreateLevel {
		return c.removePending(ctx, n)
	}
	return c.env.Placer.Abandon(ctx, n.app, n.Room, n.Epoch)
}

// The rest of this file serves only a cluster below placement.FinalCreateLevel.

// confirmPending makes a pending row firm, and first records that it requires its version if the create has named one.
func (c *roomCreator) confirmPending(ctx context.Context, n newRoom, version string) error {
	if version != "" {
		if err := c.env.Placer.RequireVersion(ctx, n.app, n.Room, n.Epoch); err != nil {
			return err
		}
	}
	return c.env.Placer.Confirm(ctx, n.app, n.Room, n.Epoch)
}

// removePending does the work of Placer.Abandon with older commands. The row may be firm by now, because a proposal can commit
// even if it returns an error. Unlike Remove, Rest and Release also delete firm rows.
func (c *roomCreator) removePending(ctx context.Context, n newRoom) error {
	_, reminded := c.env.Table.Reminder(n.app, n.Room)
	if b, known := c.env.Table.Backend(n.Backend); known && reminded {
		if err := c.env.Placer.Rest(ctx, n.app, n.Room, n.Epoch, b.Gen, 0); !errors.Is(err, placement.ErrStale) {
			return err
		}
	}
	return c.env.Placer.Release(ctx, n.app, n.Room, n.Epoch)
}

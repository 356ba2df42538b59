package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	createAttempts = 3
	// maxUnanswered limits the backends that get one create and do not answer, because its handler may crash them.
	maxUnanswered = 3
	// createBackoff is the pause between attempts while a backend is in the table but has no tunnel.
	createBackoff = 100 * time.Millisecond
)

var (
	errRefused  = errors.New("backend did not accept the room")
	errNoTunnel = errors.New("backend has no tunnel")
	// errEnded and errSilent mean that a backend may have got the room.
	errEnded  = fmt.Errorf("%w any more", errNoTunnel)
	errSilent = errors.New("backend did not answer in time")
)

// CheckBan returns an [api.BanError] if the user is banned from the app.
func (r *Router) CheckBan(app wire.AppID, user string) error {
	if refusal := r.rooms.CheckBan(app, user); refusal != nil {
		return api.BanError(refusal.Reason)
	}
	return nil
}

// Create creates a room and returns its ID once a backend has accepted the room. If the app has no backend, Create waits up
// to Config.BackendWait for one to attach.
//
// Callers can test for the errors that [api.Rooms] lists.
func (r *Router) Create(ctx context.Context, q api.CreateRequest) (wire.RoomID, error) {
	if err := r.CheckBan(q.App, q.User); err != nil {
		return 0, err
	}
	if q.BackendVersion != "" && r.env.Table.Level() < placement.VersionsLevel {
		return 0, api.ErrVersionsDisabled
	}
	start := time.Now()
	changed := make(backendSignal, 1)
	var timeout <-chan time.Time
	unanswered := 0
	for {
		var backoff <-chan time.Time
		switch id, err := r.tryBackends(ctx, &q, &unanswered); {
		case err == nil:
			r.env.Stats.Creates.Add(1)
			r.env.Stats.CreateTime.Observe(time.Since(start))
			return id, nil
		case errors.Is(err, errNoTunnel):
			backoff = time.After(createBackoff)
		case !errors.Is(err, placement.ErrNoBackend):
			return 0, err
		}
		if timeout == nil {
			timeout = time.After(r.env.Config.BackendWait)
			r.rooms.Waiters.Subscribe(q.App, changed)
			defer r.rooms.Waiters.Unsubscribe(q.App, changed)
			continue // a backend may have attached before the subscription
		}
		select {
		case <-changed:
		case <-backoff:
		case <-timeout:
			r.rooms.Waiters.NoteRejection(q.App)
			return 0, api.ErrNoBackend
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-r.env.Done():
			return 0, api.ErrBusy
		}
	}
}

// backendSignal is a room.Subscriber that wakes a waiting Create call when the app's backends change.
type backendSignal chan struct{}

func (s backendSignal) BackendsChanged() { chans.Wake(s) }

// tryBackends tries up to createAttempts times to create the room. Each attempt commits a row with a new room ID,
// and avoids the backend of the previous attempt. It adds the attempts without an answer to unanswered.
func (r *Router) tryBackends(ctx context.Context, q *api.CreateRequest, unanswered *int) (wire.RoomID, error) {
	if r.env.Draining.Load() {
		return 0, api.ErrBusy
	}
	request := placement.CreateRequest{App: q.App, Region: cmp.Or(q.Region, r.env.Config.Region), Version: q.BackendVersion}
	request.Home = cmp.Or(q.Home, r.lobbyHome(q))
	failure := errNoTunnel // Create retries on this error; an attempt that reaches a backend overwrites it
	for range createAttempts {
		placed, err := r.env.Placer.Create(ctx, request)
		if errors.Is(err, placement.ErrTooManyRooms) {
			return 0, api.ErrTooManyRooms
		} else if err != nil {
			return 0, fmt.Errorf("place new room: %w", err)
		}
		if err = r.completeCreate(ctx, placed, q); err == nil {
			return placed.Room, nil
		} else if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		r.env.Stats.CreatesRetried.Add(1)
		if errors.Is(err, errEnded) || errors.Is(err, errSilent) {
			*unanswered++
		}
		if *unanswered == maxUnanswered {
			return 0, api.ErrNoBackend
		}
		if request.Avoid == placed.Backend && errors.Is(err, errNoTunnel) {
			return 0, err // the app has no other backend
		}
		if errors.Is(err, api.ErrTooBig) {
			failure = err
		} else if errors.Is(failure, errNoTunnel) && !errors.Is(err, errNoTunnel) {
			failure = api.ErrNoBackend
		}
		request.Avoid = placed.Backend
	}
	return 0, failure
}

// lobbyHome returns the region of a lobby if it counts as a named home. Hathora's clients must send a region, so it does not if the
// cluster lacks that region, or if the app's rooms follow their players.
func (r *Router) lobbyHome(q *api.CreateRequest) string {
	if q.Region == "" {
		return ""
	}
	app, _ := r.env.Table.App(q.App)
	isKnown := slices.ContainsFunc(r.env.Table.NodeInfos(), func(n placement.NodeInfo) bool { return n.Region == q.Region })
	if !isKnown || app.Settings.FollowPlayers {
		return ""
	}
	return q.Region
}

// completeCreate sends a new room to its backend. On failure it removes the room's row.
func (r *Router) completeCreate(ctx context.Context, placed placement.Placed, q *api.CreateRequest) error {
	isPending := r.rooms.Row(room.Key{App: q.App, ID: placed.Room}).Pending
	backend, err := r.findCreator(placed.Backend), errNoTunnel
	if backend != nil {
		err = r.sendRoom(ctx, backend, placed, q)
	}
	if err == nil && isPending {
		err = r.confirm(ctx, placed, q)
	}
	if err == nil {
		if q.Lobby != nil {
			r.lobbies.add(q.App, placed.Room, *q.Lobby)
		}
		return nil
	}
	if t := r.owner.Tunnel(placed.Backend); t != nil { // the owner node does this for a remote backend
		t.Conn.CancelCreate(placed.Room, placed.Epoch)
	}
	if backend != nil {
		backend.Disown(placed.Room, placed.Epoch)
	}
	r.rollBack(q.App, placed)
	return err
}

// confirm makes a pending row firm. From placement.FinalCreateLevel on, a create's row is firm from the start.
func (r *Router) confirm(ctx context.Context, placed placement.Placed, q *api.CreateRequest) error {
	if q.BackendVersion != "" {
		if err := r.env.Placer.RequireVersion(ctx, q.App, placed.Room, placed.Epoch); err != nil {
			return err
		}
	}
	return r.env.Placer.Confirm(ctx, q.App, placed.Room, placed.Epoch)
}

// rollBack removes the row of a room that could not be created, and waits up to Config.AcceptWait for the commit. It keeps
// retrying temporary failures in the background, because the leader never cleans up the pending rows of a live node.
func (r *Router) rollBack(app wire.AppID, placed placement.Placed) {
	done := make(chan struct{})
	r.env.Go(func(ctx context.Context) {
		defer close(done)
		for {
			err := r.removeNewRoom(ctx, app, placed)
			if err == nil {
				return
			}
			r.env.LogFailedProposal("release", app, placed.Room, err)
			temporary := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, placement.ErrUnknown)
			if !temporary || !chans.Sleep(ctx, createBackoff) {
				return
			}
		}
	})
	select {
	case <-done:
	case <-time.After(r.env.Config.AcceptWait):
	case <-r.env.Done():
	}
}

// removeNewRoom removes a row together with the reminder that the backend may have pinned by now. The row may be confirmed, because a
// proposal can commit even if it returns an error. Unlike Remove, Rest and Release also delete confirmed rows.
func (r *Router) removeNewRoom(ctx context.Context, app wire.AppID, placed placement.Placed) error {
	if r.env.Table.Level() >= placement.FinalCreateLevel {
		return r.env.Placer.Abandon(ctx, app, placed.Room, placed.Epoch)
	}
	_, reminded := r.env.Table.Reminder(app, placed.Room)
	if b, known := r.env.Table.Backend(placed.Backend); known && reminded {
		if err := r.env.Placer.Rest(ctx, app, placed.Room, placed.Epoch, b.Gen, 0); !errors.Is(err, placement.ErrStale) {
			return err
		}
	}
	return r.env.Placer.Release(ctx, app, placed.Room, placed.Epoch)
}

// findCreator returns the tunnel or flow that leads to a backend, or nil if this node cannot reach the backend.
func (r *Router) findCreator(id wire.BackendID) owner.Creator {
	if t := r.owner.Tunnel(id); t != nil {
		return t
	}
	if out := r.bridge.Connect(id); out != nil {
		return out
	}
	return nil
}

// sendRoom sends a new room to its backend and waits for the reply.
func (r *Router) sendRoom(ctx context.Context, backend owner.Creator, placed placement.Placed, q *api.CreateRequest) error {
	reply := make(chan wire.Code, 1)
	backend.Create(placed.Room, placed.Epoch, q.User, q.Data, func(code wire.Code) { reply <- code })
	select {
	case code := <-reply:
		switch code {
		case 0:
			return nil
		case wire.CodeNoBackend:
			return errNoTunnel
		case owner.CodeTunnelEnded:
			return errEnded
		case wire.CodeTooBig:
			return api.ErrTooBig
		}
	case <-time.After(r.env.Config.AcceptWait):
		r.env.Stats.CreatesTimedOut.Add(1)
		return errSilent
	case <-backend.Done():
		return errEnded
	case <-ctx.Done():
		return ctx.Err()
	}
	return errRefused
}

// IsJoinable reports whether clients may join a room. It returns false only while a pending row awaits its confirmation.
func (r *Router) IsJoinable(app wire.AppID, id wire.RoomID) bool {
	return !r.rooms.Row(room.Key{App: app, ID: id}).Pending
}

// ForClients adapts the Router to client.Router. The adapter converts the errors of Create to close codes.
func (r *Router) ForClients() client.Router { return clientRouter{r} }

type clientRouter struct{ *Router }

func (c clientRouter) Create(ctx context.Context, q client.CreateRequest) (wire.RoomID, *client.Refusal) {
	switch id, err := c.Router.Create(ctx, api.CreateRequest{App: q.App, User: q.User, Data: q.Data}); {
	case err == nil:
		return id, nil
	case errors.Is(err, api.ErrNoBackend):
		return 0, room.Refusal(wire.CodeNoBackend)
	case errors.Is(err, api.ErrTooManyRooms):
		return 0, room.Refusal(wire.CodeTryLater)
	case errors.Is(err, api.ErrTooBig):
		return 0, &client.Refusal{Code: wire.CodeTooBig, Reason: api.TooBigReason}
	case errors.As(err, new(api.BanError)):
		return 0, &client.Refusal{Code: wire.CodeBanned, Reason: err.Error()}
	}
	return 0, room.Refusal(wire.CodeInternal)
}

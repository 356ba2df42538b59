package owner

import (
	"context"
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file moves rooms to the region of their users, for apps with AppSettings.FollowPlayers. A room with a named home stays.

// failedFollowDelay multiplies Config.FollowAfter after a failed move, because each attempt may pause the room.
const failedFollowDelay = 10

// ErrNoTarget is returned by Owner.Follow if the region has no backend for the room.
var ErrNoTarget = errors.New("the region has no native backend with the room's version and spare capacity")

// FollowRequest names a room, its current epoch and the region of most of its users.
type FollowRequest struct {
	room.Key
	Epoch  wire.Epoch
	Region string
}

// majority records the other region that has most of a room's users. The room's lock guards the fields.
type majority struct {
	region  string    // empty if no other region has a clear majority
	due     time.Time // when the majority will have lasted for Config.FollowAfter
	retryAt time.Time // the earliest attempt after a failed move
}

// followPlayers starts one check for each app that allows it, unless the app's last check is still moving a room. Sweep calls
// it, so a node starts at most one such move per app and second.
func (o *Owner) followPlayers() {
	if o.Follow == nil {
		return
	}
	backends := map[wire.AppID][]*backend{}
	for _, b := range o.backendSet.all() {
		if app, _ := o.env.Table.App(b.App); app.Settings.FollowPlayers {
			backends[b.App] = append(backends[b.App], b)
		}
	}
	for app, list := range backends {
		if o.following.Acquire(app, 1) {
			o.env.Go(func(ctx context.Context) {
				defer o.following.Release(app)
				o.moveOneRoom(ctx, o.roomsToFollow(list))
			})
		}
	}
}

// roomsToFollow updates the majority of each room, and returns the rooms that are due to move.
func (o *Owner) roomsToFollow(backends []*backend) map[*HostedRoom]string {
	due := map[*HostedRoom]string{}
	for _, b := range backends {
		entry, _ := o.env.LiveBackend(b.id)
		t := b.tunnel.Load()
		canMove := t != nil && tunnel.SavesRooms(t.Conn)
		for _, h := range b.allRooms() {
			isNamed := o.env.Table.Home(b.App, h.room.ID).Source == placement.HomeNamed
			h.room.Lock()
			region, now := h.majorityRegion(), time.Now()
			if region == entry.Region || !canMove || isNamed || h.tentative.Load() {
				region = ""
			}
			if m := &h.majority; m.region != region {
				m.region, m.due = region, now.Add(o.env.Config.FollowAfter)
			} else if region != "" && !now.Before(m.due) && !now.Before(m.retryAt) {
				due[h] = region
			}
			h.room.Unlock()
		}
	}
	return due
}

// majorityRegion returns the region of at least two thirds of the room's users, or "".
func (h *HostedRoom) majorityRegion() string {
	counts, total := h.usersByRegion()
	if most := regionWithMost(counts); 3*counts[most] >= 2*total {
		return most
	}
	return ""
}

// moveOneRoom tries to move the first room that has a target. The other rooms stay due.
func (o *Owner) moveOneRoom(ctx context.Context, due map[*HostedRoom]string) {
	for h, region := range due {
		err := o.Follow(ctx, FollowRequest{h.room.Key, h.epoch, region})
		if err == nil {
			return
		}
		noTarget, delay := errors.Is(err, ErrNoTarget), o.env.Config.FollowAfter
		if !noTarget {
			delay *= failedFollowDelay
		}
		h.room.Lock()
		h.majority.retryAt = time.Now().Add(delay)
		h.room.Unlock()
		if noTarget {
			continue
		}
		if app := h.room.App.String(); ctx.Err() == nil && o.env.MayLog("follow", app) {
			o.env.Log.Warn("a room failed to follow its players", "app", app, "room", h.room.ID.String(), "region", region, "err", err)
		}
		return
	}
}

package owner

import (
	"context"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file tells the table what a room will need from its next backend. See placement.Needs.

// fillStore records the store of a backend that has attached before the cluster reached placement.MemosLevel.
func (t *Tunnel) fillStore() {
	entry, live := t.env.LiveBackend(t.Backend)
	if !live || entry.Store != 0 || !t.HasStore() || t.env.Table.Level() < placement.MemosLevel {
		return
	}
	t.owner.proposeOnce(proposal{command: "fill store", key: t.key(0), backend: t.Backend}, func(ctx context.Context) error {
		return t.env.Placer.FillStore(ctx, t.Backend, t.store)
	})
}

// warnOfOtherStore logs a warning if the backend's store is not its app's. Until the app has one, it compares the backends of this node.
func (t *Tunnel) warnOfOtherStore() {
	app, _ := t.env.Table.App(t.backend.App)
	differs := app.Store != t.store
	message := "a backend and its app do not share a store, so it gets no stored room; correct its store, or run 'trunkline apps adopt-store'. " +
		"If only the file store/id is new, it takes over by itself when the older backends have stopped"
	if app.Store == 0 {
		differs = slices.ContainsFunc(t.owner.Tunnels(), func(other *Tunnel) bool { return other.store != t.store && other.backend.App == app.ID })
		message = "two backends of an app do not share a store; give all backends the same store"
	}
	if differs && t.env.MayLog("store", app.ID.String()) {
		t.backend.logger().Warn(message)
	}
}

// reserveVersion precedes the release of a room that has sessions, as after an exception. They may require the backend's version,
// and the node that places the room next may not be theirs. After a failure, that version is only a preference.
func (t *Tunnel) reserveVersion(ctx context.Context, id wire.RoomID, epoch wire.Epoch) {
	if t.Version == "" || t.env.Table.Level() < placement.MemosLevel {
		return
	}
	until := time.Now().Add(t.env.Config.Hold)
	if err := t.owner.try(func() error { return t.env.Placer.ReserveVersion(ctx, t.backend.App, id, epoch, until) }); err != nil {
		t.env.LogFailedProposal("reserve version", t.backend.App, id, err)
	}
}

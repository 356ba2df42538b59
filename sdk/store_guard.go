package sdk

import (
	"context"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// StoreGuard says when a backend keeps other clusters out of its store, which costs one read a second. The zero value means
// [GuardAlways] for a directory, and otherwise [GuardActive].
type StoreGuard string

// The values of BackendConfig.StoreGuard.
const (
	// GuardAlways guards the store while the backend is attached.
	GuardAlways StoreGuard = "always"
	// GuardActive guards the store while the backend has rooms, so that an idle database can sleep.
	GuardActive StoreGuard = "active"
	// GuardOff leaves the store unguarded, and makes the backend ignore other clusters.
	GuardOff StoreGuard = "off"
)

// ErrStoreInUse is wrapped by the error of [Backend.Run] if another live cluster uses the backend's store.
var ErrStoreInUse = commit.ErrStoreInUse

// newGuard returns the guard for one run, or nil if the backend needs none.
func (b *Backend) newGuard(stop context.CancelCauseFunc) *commit.Guard {
	mode := b.cfg.StoreGuard
	if b.store == nil || mode == GuardOff {
		return nil
	}
	_, isDirectory := b.cfg.Store.(store.Dir)
	whileIdle := mode == GuardAlways || mode == "" && isDirectory
	return commit.NewGuard(b.store, commit.GuardConfig{
		MakesNoClaim: b.postWatcher != nil,
		HasLease:     func() bool { return b.attached.Load() != nil && b.lease.Held() },
		Responds:     func() bool { return whileIdle || b.Rooms() > 0 },
		Stop:         stop,
	})
}

package sdk

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

func (cfg *BackendConfig) checkStoreOptions(h *Handlers) error {
	if cfg.Store != nil && h.Save == nil {
		return errors.New("sdk: BackendConfig.Store is set without Handlers.Save; add the handler")
	}
	for name, d := range map[string]time.Duration{"ReleaseAfter": cfg.ReleaseAfter, "SaveEvery": cfg.SaveEvery, "PauseAfter": cfg.PauseAfter} {
		if d < 0 || d > 0 && cfg.Store == nil {
			return fmt.Errorf("sdk: BackendConfig.%s needs a Store and must not be negative, got %v", name, d)
		}
	}
	return nil
}

// checkStore fails if the backend's store is unusable. Otherwise it adds the store's ID to the registration.
func (b *Backend) checkStore(ctx context.Context) error {
	if b.cfg.Store == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx) // without a deadline, a bucket on a server limits each of its calls
	defer cancel()
	var id wire.StoreID
	checked := make(chan error, 1)
	go func() { // a directory on a hung mount ignores ctx
		var err error
		id, err = store.Check(ctx, b.cfg.Store)
		if err == nil {
			warnIfVersioned(ctx, b.cfg.Store, b.cfg.Log)
		}
		checked <- err
	}()
	select {
	case err := <-checked:
		b.reg.Store, b.store.identity.id = id, id
		return err
	case <-time.After(maxCallTime):
		return fmt.Errorf("check the store: %w; make sure that its mount or server responds", context.DeadlineExceeded)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// findRooms answers the node's question for the rooms that the store has. It gives no answer if the store fails.
func (b *Backend) findRooms(ctx context.Context, rooms []wire.Held, answer func([]wire.Held)) {
	if len(rooms) == 0 {
		b.store.requestCheck()
		return
	}
	b.wg.Go(func() {
		var reads sync.WaitGroup
		errs := make([]error, len(rooms))
		for i := range rooms {
			reads.Go(func() { rooms[i].Epoch, errs[i] = findEpoch(ctx, b.store, rooms[i]) })
		}
		reads.Wait()
		if errors.Join(errs...) == nil {
			answer(rooms)
		}
	})
}

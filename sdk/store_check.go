package sdk

import (
	"context"
	"errors"
	"fmt"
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
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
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
		b.reg.Store, b.store.id = id, id
		return err
	case <-ctx.Done():
		return fmt.Errorf("check the store: %w; make sure that its mount or server responds", ctx.Err())
	}
}

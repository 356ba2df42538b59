package main

import (
	"context"
	"fmt"
	"io"

	"github.com/trunkline-edge/trunkline/admin"
)

type adoptStoreCommand struct {
	adminFlags
	outputFlags
	appFilter
	Backend string `arg:"" help:"ID or name of a backend with the new store."`
}

func (c *adoptStoreCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID, names appNames) error {
	backend, err := client.AdoptStore(ctx, app, admin.AdoptStoreRequest{Backend: c.Backend})
	return c.printResult(w, backend, err, func(t io.Writer) {
		writeRow(t, "App "+names(backend.App)+" now loads its rooms as backend "+backend.BackendName+" stores them.")
		if backend.StoreScan != nil {
			writeRow(t, "The store's scan for alarms and unsent posts is "+backend.StoreScan.State+"; see storeScan in 'trunkline backends --json'.")
		}
	})
}

// explainStoreProblem says why a backend gets no room, and what to do.
func explainStoreProblem(b admin.Backend) string {
	problem := "it lacks its app's store"
	switch b.StoreProblem {
	case admin.StoreForeign:
		problem = "its store belongs to another cluster or app"
	case admin.StoreOutdated:
		problem = "its store is an outdated copy"
	}
	return fmt.Sprintf("Backend %d gets no room, because %s. Correct its store, or run 'trunkline apps adopt-store %[1]d'.", b.ID, problem)
}

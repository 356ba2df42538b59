package main

import (
	"context"
	"io"

	"github.com/trunkline-edge/trunkline/admin"
)

type appScalingCommand struct {
	queryFlags
	appSecretFlag
	App string `arg:"" optional:"" help:"Name, ID or ID prefix of the app. Required without --app-secret-file."`
}

func (c *appScalingCommand) selectedApp() string { return c.App }

func (c *appScalingCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if app == "" {
		return usageErrorf("missing app; name one from 'trunkline apps list', or use --app-secret-file")
	}
	s, err := client.Scaling(ctx, app)
	if err != nil {
		return err
	}
	if s.Partial {
		writeRow(w.stderr, "warning: the waiting clients of other nodes are missing; see the leader and the feature level in 'trunkline status'")
	}
	return c.print(w, s, func(t io.Writer) {
		writeRow(t, "WANTED", "BACKENDS", "LOAD", "ROOMS", "CAPACITY", "WAITING SESSIONS", "WAITING CREATES", "RECENTLY REJECTED")
		writeRow(t, s.WantedBackends, s.Backends, s.Load, s.Rooms, s.Capacity, s.WaitingSessions, s.WaitingCreates, yesNo(s.RecentlyRejected))
	})
}

package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
)

type problemsCommand struct {
	queryFlags
	appFilter
	appSecretFlag
}

func (c *problemsCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID, names appNames) error {
	list, err := client.Problems(ctx, app)
	return c.printResult(w, admin.HealthList{Apps: list}, err, func(t io.Writer) {
		if len(list) == 0 {
			writeRow(t, "The cluster has no apps.")
		}
		writeAppHealth(t, list, names)
	})
}

// writeAppHealth prints the apps that have problems, and sums up the others.
func writeAppHealth(t io.Writer, list []admin.AppHealth, names appNames) {
	var healthy []string
	for _, app := range list {
		switch {
		case len(app.Problems) == 0:
			healthy = append(healthy, app.App)
		case app.Playable:
			writeRow(t, "App "+names(app.App)+": players can play, but it needs attention.")
		default:
			writeRow(t, "App "+names(app.App)+": players cannot play.")
		}
		for _, p := range app.Problems {
			writeProblem(t, p)
		}
	}

	if len(healthy) == 1 {
		writeRow(t, "App "+names(healthy[0])+" has no problems.")
	} else if len(healthy) > 1 {
		writeRow(t, fmt.Sprintf("%d apps have no problems.", len(healthy)))
	}
}

func writeProblem(t io.Writer, p admin.Problem) {
	writeRow(t, fmt.Sprintf("  %s: %s", p.Code, p.Message))
	if !p.Since.IsZero() {
		writeRow(t, "    since", formatTime(p.Since))
	}
	var rooms []string
	for _, r := range p.Rooms {
		rooms = append(rooms, roomnames.Label(r.Name, r.Room))
	}
	if len(rooms) > 0 {
		writeRow(t, "    rooms", strings.Join(rooms, ", "))
	}
	writeRow(t, "    next", p.Next)
}

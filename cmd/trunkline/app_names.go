package main

import (
	"context"
	"sync"

	"github.com/trunkline-edge/trunkline/admin"
)

// appNames returns the label of an app in human-readable output: its name, or else the start of its ID. The flag --app accepts both.
type appNames func(app appID) string

// newAppNames returns an appNames that asks the node at its first use, so JSON output costs no request. If several apps share a name,
// they are shown by their IDs.
func newAppNames(ctx context.Context, client *admin.Client) appNames {
	lookUp := sync.OnceValue(func() map[appID]string {
		// Unlike the list of apps, Viewer is open to an app's secret. If the call fails, all apps are shown by their IDs.
		viewer, _ := client.Viewer(ctx)
		uses := make(map[string]int)
		for _, app := range viewer.Apps {
			uses[app.Name]++
		}

		names := make(map[appID]string)
		for _, app := range viewer.Apps {
			if app.Name != "" && uses[app.Name] == 1 {
				names[app.ID] = app.Name
			}
		}
		return names
	})

	return func(app appID) string {
		if name, isNamed := lookUp()[app]; isNamed {
			return name
		}
		return shortID(app)
	}
}

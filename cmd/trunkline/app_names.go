package main

import (
	"context"
	"sync"

	"github.com/trunkline-edge/trunkline/admin"
)

// appNames is a function that labels an app in text output: by its name, or else by the start of its ID. The flag --app accepts both.
type appNames func(app appID) string

// newAppNames returns a function that labels an app by its name, or by the start of its ID if the name is missing or not unique. The
// function fetches the names from the node at its first use, so JSON output costs no request.
func newAppNames(ctx context.Context, client *admin.Client) appNames {
	lookUp := sync.OnceValue(func() map[appID]string {
		// Fetch the apps with client.Viewer, which a caller with only an app's secret may use, unlike client.Apps. If the call fails, all
		// apps are shown by their IDs.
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

package main

import (
	"context"
	"sync"

	"github.com/trunkline-edge/trunkline/admin"
)

// appNames returns what text for people calls an app: its name, or else the start of its ID. The flag --app accepts both.
type appNames func(app appID) string

// newAppNames asks the node at the first use, so JSON output costs no request. A name that several apps have counts as none.
func newAppNames(ctx context.Context, client *admin.Client) appNames {
	lookUp := sync.OnceValue(func() map[appID]string {
		viewer, _ := client.Viewer(ctx) // unlike the list of apps, it is open to an app's secret; without it, the IDs do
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

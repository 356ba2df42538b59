package adminapi

import (
	"cmp"
	"io/fs"
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/console"
	"github.com/trunkline-edge/trunkline/edge/apps"
	"github.com/trunkline-edge/trunkline/sdk/js"
	"github.com/trunkline-edge/trunkline/wire"
)

func readConsoleFiles() (map[string][]byte, error) {
	files := map[string][]byte{"trunkline.js": js.Client()}
	return files, fs.WalkDir(console.Files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name], err = console.Files.ReadFile(name)
		}
		return err
	})
}

// viewerHandler tells the console who is logged in, and what they may see.
type viewerHandler struct {
	node      string
	policy    apps.Policy
	find      *finder
	clientURL func(*http.Request) string
	dev       *Dev
	devApp    wire.AppID
}

// appBySecret accepts an unlisted app only if it is in the table. With --apps open, any text would otherwise be a valid secret.
func (h *viewerHandler) appBySecret(fingerprint wire.AppID) (wire.AppID, bool) {
	table := h.policy.Table
	if id, ok := table.AppBySecret(fingerprint); ok {
		return id, true
	}
	app, ok := table.App(fingerprint)
	return app.ID, ok && !app.Listed && h.policy.Open
}

func (h *viewerHandler) get(r *http.Request) (any, error) {
	ids, err := h.find.selectedApps(r)
	if err != nil {
		return nil, err
	}
	caller := admin.CallerOf(r)
	viewer := admin.Viewer{
		Role: admin.RoleApp, LoggedIn: caller.LoggedIn, ReadOnly: caller.ReadOnly, NodeID: h.node, Apps: []admin.ViewerApp{},
		ClientURL: h.clientURL(r), Dev: h.dev != nil,
	}
	if caller.App == "" {
		viewer.Role = admin.RoleOperator
		viewer.DevActions = h.dev.hasBots()
	}
	for _, id := range ids {
		app, _ := h.policy.Table.App(id)
		name := app.Settings.Name
		if id == h.devApp {
			name = cmp.Or(name, "dev")
		}
		viewer.Apps = append(viewer.Apps, admin.ViewerApp{ID: id.String(), Name: name})
	}
	return viewer, nil
}

package edge

import (
	"crypto/sha256"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// loginWatch has a hash of the login configuration that each app had at its last change. Most backends that come or go leave it as it
// is, and must not cause a scan of all sessions in the middle of a failover.
type loginWatch map[wire.AppID][sha256.Size]byte

// changedApps returns the apps in changes whose login configuration is not known to be the same as before.
func (w loginWatch) changedApps(table *placement.Table, changes []placement.Change) map[wire.AppID]bool {
	changed := map[wire.AppID]bool{}
	for _, change := range changes {
		if change.MayChangeLogin() {
			changed[change.App] = true
		}
	}

	for id := range changed {
		sum := sha256.Sum256(table.Login(id))
		if w[id] == sum {
			delete(changed, id)
		}

		w[id] = sum
		if app, _ := table.App(id); app.Live == 0 { // the table may drop the app without a change
			delete(w, id)
		}
	}
	return changed
}

//go:build e2e

package world

import (
	"net/http"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// The visitors are in FRA, which has a backend and the leader.
//
// Proves rule 45.8.
func TestRoomsLandInANamedRegion(t *testing.T) {
	w := startWorld(t, 1)
	app, _ := startApp(t, w, w.Regions()...)
	for _, home := range []*Region{w.IAD, w.SYD} {
		newVisitor := func() *Visitor {
			v, err := app.NewVisitor(w.FRA)
			harness.Check(t, err)
			return v
		}
		joiner := newVisitor()
		joiner.Client.Region = home.Name
		p, err := joiner.Join(t.Context(), NewRoomName())
		harness.Check(t, err)
		checkBackend(t, "a named room", p.Place().Backend, home)

		creator := newVisitor()
		creator.API.Region = home.Name
		p, err = creator.Join(t.Context(), "")
		harness.Check(t, err)
		checkBackend(t, "a created room", p.Place().Backend, home)

		backend, err := newVisitor().Request(t.Context(), NewRoomName(), 0, http.Header{"Trunkline-Region": {home.Name}})
		harness.Check(t, err)
		checkBackend(t, "the room of a request", backend, home)
	}
}

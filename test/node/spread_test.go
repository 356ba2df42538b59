//go:build e2e

package node

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 1.1: A room lives on one backend at a time, and all its clients reach that one.
//
// Rule 5.5: New rooms spread evenly: 3,000 creates over three equal backends leave none above 1.15 times the mean.
//
// Two apps use the same backend names, user IDs and room IDs. New rooms spread evenly, every message reaches its room's
// backend, and the apps stay isolated.
//
// Proves rule 4.1.
func TestEveryMessageReachesTheBackendOfItsRoom(t *testing.T) {
	testenv.CountsMessages(t)
	forEachKind(t, func(t *testing.T, kind string) {
		const rooms, clients, messages = 3000, 120, 20
		c := harness.NewDev(t).Start()
		red, blue := startApp(t, c, "red", kind, 3), startApp(t, c, "blue", kind, 3)
		used := createRooms(t, c, red, rooms)[:clients/2]
		count := map[string]int{}
		for _, room := range c.Rooms(red) {
			count[room.BackendName]++
		}
		if len(count) != 3 || slices.Max(slices.Collect(maps.Values(count))) > 1.15*rooms/3 {
			t.Errorf("rooms by backend = %v, want at most 1.15 times the mean of three", count)
		}
		checkRoomsUnchanged(t, c, blue, nil)

		// These room IDs exist only in the red app. When blue clients join them, the node places separate rooms on blue
		// backends.
		players := append(joinPlayers(t, c, red, clients, used), joinPlayers(t, c, blue, clients, used)...)
		var g errgroup.Group
		for _, p := range players {
			g.Go(func() (err error) {
				for i := 0; i < messages && err == nil; i++ {
					_, err = p.roundTrip(fmt.Sprint("message ", i))
				}
				return err
			})
		}
		harness.Check(t, g.Wait())
		tables := map[harness.App]map[string]admin.Room{red: c.Rooms(red), blue: c.Rooms(blue)}
		for _, p := range players {
			p.checkUndisturbed(t)
			want, replies := tables[p.app][p.room].BackendName, p.replies.All()
			if len(replies) != messages || slices.ContainsFunc(replies, func(r harness.Reply) bool { return r.Backend != want }) {
				t.Errorf("%s received %+v, want %d replies from %s", p.user, replies, messages, want)
			}
		}
		if got := len(tables[blue]); got != len(used) {
			t.Errorf("blue has %d rooms, want %d", got, len(used))
		}
	})
}

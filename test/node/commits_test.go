//go:build e2e

package node

import (
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Each commit costs a distant node a round trip to the leader. The grace period is longer than the test.
//
// Proves rule 19.4.
func TestCommitsOfAMoveAndOfAFailover(t *testing.T) {
	t.Parallel()
	n, app := harness.NewDev(t, "--grace=1h").Start(), harness.NewApp("commits")
	backends := attachBackends(t, n, 1, harness.Backend{App: app})
	room := createRooms(t, n, app, 1)[0]
	ann := join(t, n, app, native, "ann", room)
	ann.checkServedBy(t, "backend-1")
	backends = append(backends, harness.Backend{App: app, Name: "spare"}.Attach(t, n))

	expectCommits := func(what string, want float64, action func()) {
		t.Helper()
		const commits = "trunkline_table_commit_seconds_count"
		before := n.Metric(commits)
		action()
		if got := n.Metric(commits) - before; got != want {
			t.Errorf("%s took %v commits, want %v", what, got, want)
		}
	}

	// The room pauses for only one of them. The others are barriers, before and after the move.
	expectCommits("the move", 3, func() {
		_, err := n.AdminAPI().MoveRoom(t.Context(), app.ID, room, admin.MoveRequest{To: "spare", DiscardState: true})
		harness.Check(t, err)
		ann.checkServedBy(t, "spare")
	})
	// One ends the backend, and one places the room.
	expectCommits("the failover", 2, func() {
		backends[1].Kill()
		ann.checkServedBy(t, "backend-1")
	})
}

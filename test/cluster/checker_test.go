//go:build e2e

package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// verify waits for the cluster to recover, stops the requests and checks the history.
func (l *workload) verify() {
	l.t.Helper()
	l.nodes.WaitLeader()
	l.waitForReplies()
	harness.WaitFor(l.t, "enough creates to check", func() bool { return len(l.acknowledgedCreates()) >= 10 })
	l.stopRequests()
	l.checkTablesMatch()
	l.checkCreates()
	l.checkControlPlane()
	l.checkPlayers()
}

// checkTablesMatch polls the running nodes until all of them have reported the same log index. Their tables at that index
// must be identical.
func (l *workload) checkTablesMatch() {
	l.t.Helper()
	running := l.nodes.Running()
	seen := map[uint64]map[string][32]byte{} // table hashes by index and node
	harness.Retry(l.t, harness.Timeout, func() error {
		// An idle leader commits four empty entries a second, far followers are always behind, and a large table takes seconds
		// to download. So each node is asked as soon as it has applied the entry that is now the newest.
		var newest uint64
		for _, n := range running {
			newest = max(newest, n.Status().TableIndex)
		}
		indexes, sums := make([]uint64, len(running)), make([][32]byte, len(running))
		var downloads errgroup.Group
		for i, n := range running {
			downloads.Go(func() (err error) {
				harness.Poll(harness.Slack, func() bool { return n.Status().TableIndex >= newest })
				indexes[i], sums[i], err = tableHash(l.t.Context(), n)
				return err
			})
		}
		if err := downloads.Wait(); err != nil {
			return err
		}
		for i, n := range running {
			index, sum := indexes[i], sums[i]
			for other, otherSum := range seen[index] {
				if otherSum != sum {
					l.t.Fatalf("the tables of %s and %s differ at index %d", n.Name, other, index)
				}
			}
			if seen[index] == nil {
				seen[index] = map[string][32]byte{}
			}
			if seen[index][n.Name] = sum; len(seen[index]) == len(running) {
				return nil
			}
		}
		return fmt.Errorf("the nodes never reached the same index, and were last at %v", indexes)
	})
	running.WaitAll("all nodes to list the same rooms", func(n *harness.Node) bool {
		return maps.EqualFunc(n.Rooms(l.app), running[0].Rooms(l.app), func(a, b admin.Room) bool {
			a.Sessions = b.Sessions // session counts may differ between nodes, so ignore them
			return reflect.DeepEqual(a, b)
		})
	})
}

func tableHash(ctx context.Context, n *harness.Node) (index uint64, sum [32]byte, err error) {
	var saved bytes.Buffer
	if err := n.AdminAPI().DownloadSnapshot(ctx, &saved); err != nil {
		return 0, sum, err
	}
	all := saved.Bytes()
	info, err := cluster.InspectSnapshot(&saved)
	if err != nil {
		return 0, sum, err
	}
	table := all[:len(all)-sha256.Size] // hash only the table, because the header and the final checksum differ between nodes
	return info.Index, sha256.Sum256(table[int64(len(table))-info.Bytes:]), nil
}

// checkCreates checks that every successfully created room exists on all nodes, and that no request created two rooms.
func (l *workload) checkCreates() {
	l.t.Helper()
	keys := map[string]string{} // maps each room ID to the unique key in its create request
	// A Hathora backend does not acknowledge creates, so its "created" event may arrive after the node has responded.
	harness.WaitFor(l.t, "the backends to report every create", func() bool {
		for _, e := range l.events("created") {
			keys[e.Room] = e.Key
		}
		return !slices.ContainsFunc(l.acknowledgedCreates(), func(e event) bool { return keys[e.Room] != e.Key })
	})
	for _, n := range l.nodes.Running() {
		rooms, used := n.Rooms(l.app), map[string]bool{}
		for _, e := range l.acknowledgedCreates() {
			if _, ok := rooms[e.Room]; !ok {
				l.t.Errorf("%s has lost the acknowledged room %s", n.Name, e.Room)
			}
		}
		for room := range rooms {
			if key := keys[room]; key != "" && used[key] {
				l.t.Errorf("create %s was applied twice", key)
			}
			used[keys[room]] = true
		}
	}
}

// checkControlPlane checks that the recorded operations on rooms and apps are linearizable. The test also fails if the
// checker times out.
func (l *workload) checkControlPlane() {
	t := l.t
	t.Helper()
	var rows, apps []porcupine.Operation
	for _, e := range l.history.All() {
		op := porcupine.Operation{Input: e, Output: e, Call: e.At, Return: e.Ret}
		switch {
		case e.Op == "create" && e.Result == "ok", e.Op == "where" && e.Result != "unknown":
			rows = append(rows, op)
		case e.Op == "list", e.Op == "delete":
			if e.Result == "unknown" {
				op.Return = math.MaxInt64
			}
			apps = append(apps, op)
		}
	}
	for name, check := range map[string]struct {
		model porcupine.NondeterministicModel
		ops   []porcupine.Operation
	}{"rooms": {rowModel(l.plan.roomsMayMove), rows}, "apps": {appModel, apps}} {
		model := check.model.ToModel()
		if result, info := porcupine.CheckOperationsVerbose(model, check.ops, harness.Timeout); result != porcupine.Ok {
			path := harness.LogPath(t, name+".html")
			t.Errorf("linearizability of %d operations on %s: %s; see %s", len(check.ops), name, result, path)
			harness.Check(t, porcupine.VisualizePath(model, info, path))
		}
	}
	t.Logf("control plane: %d operations on rooms, %d on apps", len(rows), len(apps))
}

func partitionBy(by func(event) string) func([]porcupine.Operation) [][]porcupine.Operation {
	return func(ops []porcupine.Operation) [][]porcupine.Operation {
		groups := map[string][]porcupine.Operation{}
		for _, op := range ops {
			key := by(op.Input.(event))
			groups[key] = append(groups[key], op)
		}
		return slices.Collect(maps.Values(groups))
	}
}

func describeOperation(input, _ any) string {
	e := input.(event)
	return fmt.Sprintf("%s %s%s at %s: %s %d/%d", e.Op, e.Room, e.Key, e.Node, e.Result, e.BackendID, e.Epoch)
}

// appModel models whether an app exists. A request with an unknown result may take effect at any later time, or never.
var appModel = porcupine.NondeterministicModel{
	Partition: partitionBy(func(e event) string { return e.Key }),
	Init:      func() []any { return []any{false} },
	Step: func(state, input, _ any) []any {
		e, listed := input.(event), state.(bool)
		creates := e.Op == "list"
		switch {
		case e.Result == "unknown":
			return []any{listed, creates}
		case e.Result == "ok" && listed != creates:
			return []any{creates}
		case e.Result != "ok" && listed == creates:
			return []any{listed}
		}
		return nil
	},
	DescribeOperation: describeOperation,
}

// roomState is the model's state for one room. A lookup reads the node's local table, so the result may be stale. However, a
// node must never return an older epoch than before, even after a restart. A node that has acknowledged a create must also
// find that room.
type roomState struct {
	created        bool
	epoch, backend uint64    // the newest values that any node has returned
	seen           [9]uint64 // last epoch that each node returned, or 1 if the node has only acknowledged the create
}

func rowModel(moves bool) porcupine.NondeterministicModel {
	return porcupine.NondeterministicModel{
		Partition: partitionBy(func(e event) string { return e.Room }),
		Init:      func() []any { return []any{roomState{}} },
		Step: func(state, input, _ any) []any {
			e, r := input.(event), state.(roomState)
			seen := &r.seen[e.Node[1]-'0']
			switch {
			case e.Op == "create" && !r.created:
				r.created, *seen = true, 1
			case e.Op == "where" && e.Result == "missing" && *seen == 0:
			case e.Op == "where" && e.Result == "ok" && r.created && e.Epoch >= *seen:
				switch {
				case r.epoch == 0, e.Epoch > r.epoch && moves:
					r.epoch, r.backend = e.Epoch, e.BackendID
				case e.Epoch == r.epoch && (e.BackendID == r.backend || moves), e.Epoch < r.epoch && moves:
				default:
					return nil
				}
				*seen = e.Epoch
			default:
				return nil
			}
			return []any{r}
		},
		DescribeOperation: describeOperation,
	}
}

func TestCheckerRejectsInvalidHistories(t *testing.T) {
	t.Parallel()
	op := func(e event, call, ret int64) porcupine.Operation {
		return porcupine.Operation{Input: e, Output: e, Call: call, Return: ret}
	}
	made := op(event{Op: "create", Room: "s", Node: "n1", Result: "ok"}, 1, 2)
	where := func(node, result string, epoch uint64, call int64) porcupine.Operation {
		return op(event{Op: "where", Room: "s", Node: node, Result: result, Epoch: epoch, BackendID: epoch}, call, call+1)
	}
	list := func(kind, result string, call, ret int64) porcupine.Operation {
		return op(event{Op: kind, Key: "a", Node: "n1", Result: result}, call, ret)
	}
	for _, tc := range []struct {
		what  string
		model porcupine.NondeterministicModel
		ops   []porcupine.Operation
		want  bool
	}{
		{"a stale read", rowModel(false), []porcupine.Operation{made, where("n2", "missing", 0, 3), where("n2", "ok", 7, 5), where("n1", "ok", 7, 7)}, true},
		{"lost where it was acknowledged", rowModel(false), []porcupine.Operation{made, where("n1", "missing", 0, 3)}, false},
		{"lost after it was seen", rowModel(false), []porcupine.Operation{made, where("n2", "ok", 7, 3), where("n2", "missing", 0, 5)}, false},
		{"made twice", rowModel(false), []porcupine.Operation{made, made}, false},
		{"an unexpected move", rowModel(false), []porcupine.Operation{made, where("n2", "ok", 7, 3), where("n1", "ok", 8, 5)}, false},
		{"a move", rowModel(true), []porcupine.Operation{made, where("n2", "ok", 7, 3), where("n1", "ok", 8, 5), where("n2", "ok", 7, 7)}, true},
		{"a node that goes backwards", rowModel(true), []porcupine.Operation{made, where("n2", "ok", 8, 3), where("n2", "ok", 7, 5)}, false},
		{"listed twice", appModel, []porcupine.Operation{list("list", "ok", 1, 2), list("list", "ok", 3, 4)}, false},
		{"listed twice around an unknown delete", appModel, []porcupine.Operation{list("list", "ok", 1, 2), list("delete", "unknown", 1, math.MaxInt64), list("list", "ok", 3, 4)}, true},
		{"there before it was made", appModel, []porcupine.Operation{list("list", "exists", 1, 2), list("list", "ok", 3, 4)}, false},
	} {
		if got := porcupine.CheckOperations(tc.model.ToModel(), tc.ops); got != tc.want {
			t.Errorf("%s: linearizable = %v, want %v", tc.what, got, tc.want)
		}
	}
}

// checkPlayers checks that players received only their own replies, in order. It also checks that, within each session, the
// backend handled an SDK client's messages in order and without duplicates. A backend that loads a room again handles its
// unacknowledged messages again, and each such repeat may cause one more reply.
func (l *workload) checkPlayers() {
	l.t.Helper()
	type session struct{ backend, room, user string }
	replied, handled := map[session]int{}, map[session]int{}
	type message struct {
		session
		n int
	}
	runs, replies := map[message]int{}, map[message]int{}
	mayLose := l.plan.roomsMayMove || l.plan.killsNodes
	for _, e := range l.history.All() {
		s := session{backend: e.Backend, room: e.Room, user: e.User}
		m := message{s, e.N}
		switch e.Op {
		case "error":
			l.t.Errorf("%s in room %s: %s", e.User, e.Room, e.Text)
		case "reply":
			replies[m]++
			answersRepeat := l.players[e.User].Kind == native && runs[m] > 1 && replies[m] <= runs[m]
			if e.N <= replied[s] && !answersRepeat {
				l.t.Errorf("%s received reply %d after %d from %s", e.User, e.N, replied[s], e.Backend)
			}
			replied[s] = e.N
		case "left": // the session has ended, so stop tracking its message numbers
			delete(handled, s)
		case "gone", "loaded": // the room's earlier sessions on this backend have all ended
			maps.DeleteFunc(handled, func(s session, _ int) bool { return s.backend == e.Backend && s.room == e.Room })
		case "handled":
			last := handled[s]
			if l.players[e.User].Kind == native && (e.N <= last || last > 0 && e.N > last+1 && !mayLose) {
				l.t.Errorf("%s handled message %d of %s after %d", e.Backend, e.N, e.User, last)
			}
			handled[s] = e.N
			runs[m]++
		}
	}
}

//go:build e2e

package real

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func startAlarmCluster(t testing.TB) harness.Cluster {
	nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
	nodes.WaitHealthy()
	return nodes
}

// Rule 36.2: In both SDKs, the stored count rises once after a release, a kill, a pause across the time, and a restart of the
// whole cluster.
func TestAlarms(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	nodes := startAlarmCluster(t)
	var cases errgroup.Group // they mostly wait, so they need no places of -parallel
	for _, sdk := range backendSDKs {
		for name, test := range map[string]func(*alarmApp){
			"a released room fires, and a deleted one does not": (*alarmApp).releaseAndDelete,
			"the backend is killed":                             (*alarmApp).killBackend,
			"the backend is paused across the time":             (*alarmApp).pauseBackend,
			"many fire beside a running room":                   func(a *alarmApp) { a.fireMany(40) },
		} {
			cases.Go(func() error {
				t.Run(sdk+"/"+name, func(t *testing.T) { test(newAlarmApp(t, nodes, sdk)) })
				return nil
			})
		}
	}
	cases.Wait()
}

func (a *alarmApp) releaseAndDelete() {
	a.startBackend(soon)
	a.rest(2)
	a.post(2, "delete")
	harness.WaitFor(a.t, "the deleted room's reminder to end", func() bool { return a.status(2) == "" })
	due := map[wire.RoomID]time.Time{1: a.rest(1), 3: a.setAlarm(3, time.Now())}
	a.expectFired(due)
	a.post(3, "delete")
	harness.WaitFor(a.t, "the deleted room's release", func() bool { return a.status(3) == "" })
	if count := a.post(3, ""); count != "0" {
		a.t.Errorf("a deleted room's successor starts with the count %s", count)
	}
	delete(due, 3)
	a.expectStoredOnce(due)
	if state := a.stored(2); state.Content != nil || state.Alarm.Time != 0 {
		a.t.Errorf("the deleted room still has the count %q and the alarm %v", state.Content, state.Alarm)
	}
}

// loadOnOneOfTwo returns the backend that has an empty room with an alarm.
func (a *alarmApp) loadOnOneOfTwo() (*harness.Process, map[wire.RoomID]time.Time) {
	first := a.startBackend(never)
	a.post(1, "")
	a.startBackend(soon)
	return first, map[wire.RoomID]time.Time{1: a.setAlarm(1, time.Now().Add(harness.Slack+time.Second))}
}

func (a *alarmApp) killBackend() {
	first, due := a.loadOnOneOfTwo()
	first.Kill()
	a.expectFired(due)
	a.expectStoredOnce(due)
}

func (a *alarmApp) pauseBackend() {
	first, due := a.loadOnOneOfTwo()
	first.Signal(syscall.SIGSTOP)
	a.expectFired(due)
	first.Signal(syscall.SIGCONT)
	harness.WaitFor(a.t, "the paused backend to return", func() bool { return len(a.nodes[0].Backends(a.App)) == 2 })
	a.expectStoredOnce(due)
}

// fireMany lets the alarms of n rooms come due within one second. It returns their lateness, and the times of a running room's
// responses meanwhile, both sorted.
func (a *alarmApp) fireMany(n int) (lateness, responses []time.Duration) {
	a.startBackend(soon)
	due := map[wire.RoomID]time.Time{}
	setAlarms := func(rooms int, first time.Time) {
		var posts errgroup.Group
		posts.SetLimit(16)
		for i := range rooms {
			room, at := wire.RoomID(i+1), time.UnixMilli(first.UnixMilli()+int64(1000*i/n))
			due[room] = at
			posts.Go(func() error { a.setAlarm(room, at); return nil })
		}
		posts.Wait()
	}
	start, sample := time.Now(), min(n, 1000)
	setAlarms(sample, start.Add(never))                                         // shows how long all rooms will take
	perRoom := max(time.Since(start)/time.Duration(sample), 2*time.Millisecond) // a node admits 500 new rooms a second
	first := time.Now().Add(perRoom*time.Duration(n)*3/2 + 5*time.Second)
	setAlarms(n, first)
	time.Sleep(time.Until(first) - 2*time.Second) // the measurement begins just before the alarms are due
	running := wire.RoomID(n + 1)
	a.post(running, "")
	stop := harness.RunEvery(a.t, 20*time.Millisecond, func(int) {
		sent := time.Now()
		a.post(running, "")
		responses = append(responses, time.Since(sent))
	})
	lateness = a.expectFired(due)
	stop()
	a.expectStoredOnce(due)
	slices.Sort(lateness)
	slices.Sort(responses)
	return lateness, responses
}

// This test has its own cluster, because it counts the log's entries and then kills all nodes.
//
// Proves rule 36.2.
func TestAlarmsCostTwoLogEntriesAndSurviveARestart(t *testing.T) {
	t.Parallel()
	nodes := startAlarmCluster(t)
	due := map[*alarmApp]map[wire.RoomID]time.Time{}
	for _, sdk := range backendSDKs {
		a := newAlarmApp(t, nodes, sdk)
		a.startBackend(soon)
		a.changeOften(t)
		due[a] = map[wire.RoomID]time.Time{}
	}
	for a := range due {
		due[a][1] = a.rest(1)
	}
	for a := range due {
		due[a][2] = a.setAlarm(2, time.Now().Add(harness.Slack)) // this room stays loaded
		a.backends[0].Kill()
	}
	for _, n := range nodes {
		n.Kill()
	}
	nodes.StartTogether()
	for a := range due {
		a.startBackend(soon)
	}
	for a := range due {
		a.expectFired(due[a])
		a.expectStoredOnce(due[a])
	}
}

// The new node is a dev node, so this also shows that both SDKs report their directory as local.
func TestAlarmsSurviveTheLossOfTheCluster(t *testing.T) {
	t.Parallel()
	for _, sdk := range backendSDKs {
		t.Run(sdk, func(t *testing.T) {
			t.Parallel()
			a := newAlarmApp(t, harness.NewCluster(t, 1, harness.NewServe).Start(), sdk)
			backend := a.startBackend(never)
			due := map[wire.RoomID]time.Time{1: a.setAlarm(1, time.Now().Add(harness.Slack+time.Second))}
			backend.Kill()
			a.nodes[0].Kill()

			a.nodes = harness.NewCluster(t, 1, harness.NewDev).Start()
			a.startBackend(soon)
			a.adoptForeignStore()
			a.expectFired(due)
			a.expectStoredOnce(due)
		})
	}
}

func (a *alarmApp) adoptForeignStore() {
	var backend admin.Backend
	harness.WaitFor(a.t, "the verdict on the store", func() bool {
		for _, b := range a.nodes[0].Backends(a.App) {
			backend = b
		}
		return backend.StoreProblem == admin.StoreForeign
	})
	_, err := a.nodes[0].AdminAPI().AdoptStore(a.t.Context(), a.ID, admin.AdoptStoreRequest{Backend: backend.BackendName})
	harness.Check(a.t, err)
}

// changeOften counts the log's commands from a room's first alarm to its release. Even an idle leader adds entries without any.
func (a *alarmApp) changeOften(t *testing.T) {
	const room, commits, perCommit = wire.RoomID(1), 20, 500
	harness.WaitFor(t, "the store's scan, which adds entries too", func() bool {
		for _, b := range a.nodes[0].Backends(a.App) {
			return b.StoreScan != nil && b.StoreScan.State == admin.StoreScanDone
		}
		return false
	})
	player := a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + a.nodes[0].Client}, Token: a.token, Room: room.String()})
	harness.WaitFor(t, "the room's row", func() bool { return a.status(room) == "firm" })
	commands := func() (sum float64) {
		for _, n := range a.nodes {
			sum += n.Metric("trunkline_table_commands_total") // only a leader counts
		}
		return sum
	}
	before, at := commands(), time.Now().Add(never)
	for range commits {
		var sent []string
		for range perCommit - 1 {
			at = at.Add(time.Millisecond)
			sent = append(sent, fmt.Sprint(at.UnixMilli()))
			player.SendText(t, sent[len(sent)-1])
		}
		for _, text := range sent {
			player.Expect(t, text)
		}
		at = a.setAlarm(room, at.Add(time.Millisecond)) // a response waits for the commit
	}
	player.Stop()
	harness.WaitFor(t, "the room's release", func() bool { return a.status(room) == "resting" })
	if entries := commands() - before; entries != 2 {
		t.Errorf("%s: %d changes of an alarm added %v log entries", a.sdk, commits*perCommit, entries)
	}
}

// BenchmarkAlarms reports how late the alarms of released rooms fire, and how long a running room takes to respond meanwhile.
func BenchmarkAlarms(b *testing.B) {
	for _, sdk := range backendSDKs {
		for _, rooms := range []int{100, 10_000} {
			b.Run(fmt.Sprintf("%s/%d", sdk, rooms), func(b *testing.B) {
				nodes := startAlarmCluster(b)
				lateness, responses := newAlarmApp(b, nodes, sdk).fireMany(rooms)
				for name, sorted := range map[string][]time.Duration{"late": lateness, "response": responses} {
					b.ReportMetric(sorted[len(sorted)/2].Seconds()*1000, name+"-p50-ms")
					b.ReportMetric(sorted[len(sorted)-1].Seconds()*1000, name+"-max-ms")
				}
				b.ReportMetric(nodes.WaitLeader().Metric(`trunkline_alarm_wake_lateness_seconds_bucket{le="+Inf"}`), "released-rooms")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

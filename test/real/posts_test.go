//go:build e2e

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// postBackend has rooms that post to each target in a request's body, and number their posts to each target from 1.
type postBackend struct {
	Tunnels     []string
	Secret, Dir string
}

// postRecord is the content of a postBackend's room.
type postRecord struct {
	Sent     map[string]int   // by target
	Received map[string][]int // by sender
	Failures []string
}

func (b *postBackend) Run() error {
	record := func(r *sdk.Room) *postRecord { return r.Data.(*postRecord) }
	player := sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data = &postRecord{Sent: map[string]int{}, Received: map[string][]int{}, Failures: []string{}}
			if r.Saved() == nil {
				return nil
			}
			return json.Unmarshal(r.Saved(), r.Data)
		},
		Request: func(r *sdk.Room, _ http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			body, _ := io.ReadAll(req.Body)
			for target := range strings.FieldsSeq(string(body)) {
				record(r).Sent[target]++
				if err := r.Post(target, fmt.Append(nil, record(r).Sent[target])); err != nil {
					panic(err)
				}
			}
		},
		Post: func(r *sdk.Room, post sdk.Post) error {
			n, err := strconv.Atoi(string(post.Data))
			record(r).Received[post.From] = append(record(r).Received[post.From], n)
			harness.Emit(harness.Event{Op: "handled"})
			return err
		},
		PostFailed: func(r *sdk.Room, f sdk.PostFailure) {
			record(r).Failures = append(record(r).Failures, fmt.Sprint(f.Reason, ": ", f.Detail))
		},
		Save: func(r *sdk.Room) ([]byte, error) { return json.Marshal(r.Data) },
	}
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: b.Tunnels, Plain: true, Secret: sdk.Secret(b.Secret), Store: store.Dir(b.Dir), Grace: 300 * time.Millisecond,
		OnAttached: func(string) { harness.Emit(harness.Event{Op: "attached"}) },
	}, sdk.Handlers{Kinds: map[string]sdk.Handlers{"player": player}})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

// Each room gets postRounds requests, and each of these makes postsPerRound posts to two of the room's five targets.
const postRooms, postRounds, postsPerRound = 100, 10, 10

// postApp is an app whose backends share a store.
type postApp struct {
	harness.App
	t     *testing.T
	nodes harness.Cluster
	dir   string

	backends []*postProcess // the living ones, with the SDKs in turn
	runs     atomic.Int64   // of the handler for posts, including those that a kill has undone
}

// postProcess is a running backend.
type postProcess struct {
	*harness.Process
	hasHandled atomic.Bool
}

func playerRoom(i int) string { return fmt.Sprint("player:", i%postRooms) }

// Rule 46.1: 10,000 posts among 100 rooms on three nodes are stored once and in order, while backends of both SDKs are killed.
func TestPostsArriveOnceAndInOrderWhileBackendsAreKilled(t *testing.T) {
	// This test keeps both cores and the disk busy, so it does not run beside those that count ticks.
	testenv.CountsMessages(t)
	const total = postRooms * postRounds * postsPerRound
	a := &postApp{App: harness.NewApp("posts"), t: t, nodes: startAlarmCluster(t), dir: t.TempDir()}
	for i := range 4 {
		a.backends = append(a.backends, a.startBackend(backendSDKs[i%2]))
	}
	a.nodes.WaitAll("the backends", func(n *harness.Node) bool { return len(n.Backends(a.App)) == len(a.backends) })
	start := time.Now()
	var callers errgroup.Group
	for room := range postRooms {
		callers.Go(func() error { return a.call(room) })
	}
	for i, victim := range slices.Clone(a.backends) {
		harness.WaitFor(t, "further posts", func() bool { return int(a.runs.Load()) >= (i+1)*total/6 && victim.hasHandled.Load() })
		victim.Kill()
		a.backends[i] = a.startBackend(backendSDKs[i%2])
	}
	harness.Check(t, callers.Wait())
	for room := range postRooms {
		harness.WaitFor(t, "the posts of "+playerRoom(room), func() bool { return a.read(room).UnsentPosts == 0 })
	}
	for _, p := range a.backends {
		p.Kill()
	}
	if received := a.checkRecords(); received != total {
		t.Errorf("the rooms have %d posts, want %d", received, total)
	}
	t.Logf("the handlers ran %d times for %d posts, in %v", a.runs.Load(), total, time.Since(start).Round(time.Millisecond))
}

func (a *postApp) startBackend(sdk string) *postProcess {
	var attached eventlog.Log[bool]
	p := new(postProcess)
	onEvent := func(e harness.Event) {
		if e.Op == "attached" {
			attached.Add(true)
			return
		}
		p.hasHandled.Store(true)
		a.runs.Add(1)
	}
	tunnels := a.nodes.TunnelAddrs()
	if sdk == "go" {
		p.Process = harness.StartRole(a.t, nil, "go-backend", &postBackend{tunnels, a.Secret, a.dir}, onEvent)
	} else {
		cmd := exec.Command("node", "posts_backend.mjs", strings.Join(tunnels, ","), a.Secret, a.dir)
		p.Process = harness.Start(a.t, "js-backend", cmd, func(line string) {
			if e := new(harness.Event); json.Unmarshal([]byte(line), e) == nil {
				onEvent(*e)
			}
		})
	}
	harness.WaitNext(a.t, "the backend to attach", &attached)
	return p
}

// call sends a room its requests. Their keys make the room post once for each, whichever backend dies.
func (a *postApp) call(room int) error {
	node := a.nodes[room%len(a.nodes)]
	for round := range postRounds {
		var targets []string
		for i := range postsPerRound {
			targets = append(targets, playerRoom(room+1+17*((round+i%2)%5)))
		}
		header := http.Header{"Authorization": {"Bearer " + serverToken(a.App)}, "Idempotency-Key": {fmt.Sprint(round)}}
		var status int
		var body string
		harness.Poll(harness.Timeout, func() bool {
			status, body = node.Do(http.MethodPost, "http://"+node.Client+"/room/"+playerRoom(room), header, strings.Join(targets, " "))
			return status == http.StatusOK
		})
		if status != http.StatusOK {
			return fmt.Errorf("request %d to %s: %d %s", round, playerRoom(room), status, body)
		}
	}
	return nil
}

func (a *postApp) read(room int) store.Room {
	id, err := wire.RoomOf(wire.AppIDOf(a.Secret), playerRoom(room))
	harness.Check(a.t, err)
	stored, err := store.ReadRoom(a.t.Context(), store.Dir(a.dir), id.String())
	harness.Check(a.t, err)
	return stored
}

// checkRecords compares what each room has sent with what its targets have, and returns the number of all received posts.
func (a *postApp) checkRecords() (received int) {
	records := map[string]postRecord{}
	for room := range postRooms {
		var record postRecord
		harness.Check(a.t, json.Unmarshal(a.read(room).Content, &record))
		records[playerRoom(room)] = record
	}
	for name, record := range records {
		if len(record.Failures) > 0 {
			a.t.Errorf("%s has given up posts: %q", name, record.Failures)
		}
		for numbers := range maps.Values(record.Received) {
			received += len(numbers)
		}
		for target, count := range record.Sent {
			var want []int
			for n := range count {
				want = append(want, n+1)
			}
			if got := records[target].Received[name]; !slices.Equal(got, want) {
				a.t.Errorf("%s has sent %d posts to %s, which has %v", name, count, target, got)
			}
		}
	}
	return received
}

//go:build e2e

package cluster

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const tallyHost = "tally.example.com"

// tallies is a load of rooms without sessions, which count their keyed requests and their alarms. Half of them get only the
// request that sets their first alarm, so nothing but an alarm loads them again.
type tallies struct {
	t     *testing.T
	seed  uint64
	nodes harness.Cluster
	app   harness.App
	token string
	rooms []*tallyRoom
	stop  func()

	mu      sync.Mutex
	checker tallyChecker
}

type tallyRoom struct {
	id, version string
	routed      bool // whether its requests use the app's host, and not /room/
	requests    int  // the number of the last request
	random      *rand.Rand
}

// newTallies spreads the rooms over the versions that they require, of which "" is none.
func newTallies(w *scenario, app harness.App, versions ...string) *tallies {
	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "caller", Lifetime: 23 * time.Hour})
	harness.Check(w.t, err)
	l := &tallies{t: w.t, seed: w.seed, nodes: w.nodes, app: app, token: token, checker: tallyChecker{}}
	for i := range 12 {
		room := l.newRoom(fmt.Sprint("tally", i+1))
		room.version, room.routed = versions[i%len(versions)], i%2 == 0
		l.rooms, l.checker[room.id] = append(l.rooms, room), &tallySummary{version: room.version}
	}
	return l
}

func (l *tallies) newRoom(id string) *tallyRoom {
	return &tallyRoom{id: id, random: rand.New(rand.NewPCG(l.seed, uint64(crc32.ChecksumIEEE([]byte(id)))))}
}

func (l *tallies) record(e event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checker.record(e); err != nil {
		l.t.Errorf("%s: %v", e.Time().Format("15:04:05.000"), err)
	}
}

// start needs the app's backends. Only a room's first request requires its version, so the cluster has to remember that.
func (l *tallies) start() {
	api := l.nodes[0].AdminAPI()
	_, err := api.CreateApp(l.t.Context(), admin.CreateAppRequest{Secret: l.app.Secret})
	harness.Check(l.t, err)
	_, err = api.SetRoute(l.t.Context(), l.app.ID, admin.RouteRequest{Host: tallyHost, Rules: []string{"path:/{room}"}})
	harness.Check(l.t, err)
	l.waitRoute()
	for _, room := range l.rooms {
		harness.Check(l.t, l.count(room, room.version))
	}
	l.stop = harness.Go(l.t, func(ctx context.Context) {
		var callers sync.WaitGroup
		for _, room := range l.rooms[:len(l.rooms)/2] {
			callers.Go(func() { l.call(ctx, room) })
		}
		callers.Wait()
	})
}

func (l *tallies) waitRoute() {
	l.t.Helper()
	l.nodes.WaitAll("the app's route", func(n *harness.Node) bool {
		list, _ := n.AdminAPI().Routes(l.t.Context(), l.app.ID)
		return len(list.Routes) == 1
	})
}

// call sends keyed requests. Now and then, it makes the handler throw, or leaves the room time to rest.
func (l *tallies) call(ctx context.Context, room *tallyRoom) {
	harness.Repeat(ctx, 250*time.Millisecond, func(int) {
		if l.t.Failed() {
			return
		}
		if err := l.count(room, ""); err != nil {
			l.t.Error(err)
		}
		switch room.random.IntN(30) {
		case 0:
			l.post(room, "throw", "")
		case 1, 2:
			time.Sleep(3 * releaseAfter) // the room gets no request for so long that it rests
		}
	})
}

// count sends the room's next request. It repeats every third one, as if the response had been lost.
func (l *tallies) count(room *tallyRoom, version string) (err error) {
	room.requests++
	for i := 0; err == nil && i <= room.requests%3/2; i++ {
		e := event{Op: "response", Room: room.id, N: room.requests}
		if e.Text, err = l.postUntilAnswered(room, strconv.Itoa(e.N), version); err == nil {
			e.At = time.Now().UnixNano()
			l.record(e)
		}
	}
	return err
}

// passingStatuses has 0 for no response, and 408 because a node that is paused or cut off cannot read a request in time.
var passingStatuses = []int{
	0, http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// postUntilAnswered retries after transient failures.
func (l *tallies) postUntilAnswered(room *tallyRoom, body, version string) (response string, err error) {
	var status int
	harness.Poll(2*harness.Timeout, func() bool {
		status, response = l.post(room, body, version)
		return !slices.Contains(passingStatuses, status) || l.t.Failed()
	})
	if status != http.StatusOK {
		err = fmt.Errorf("%s: I8: request %q to room %s: status %d: %s", time.Now().Format("15:04:05.000"), body, room.id, status, response)
	}
	return response, err
}

// post sends one request to a random node. The body is also its key.
func (l *tallies) post(room *tallyRoom, body, version string) (status int, response string) {
	header, path := http.Header{"Authorization": {"Bearer " + l.token}, "Idempotency-Key": {body}}, "/room/"
	if room.routed {
		header["Host"], path = []string{tallyHost}, "/"
	}
	if version != "" {
		header.Set("Trunkline-Backend-Version", version)
	}
	n := l.nodes[room.random.IntN(len(l.nodes))]
	return n.Do(http.MethodPost, "http://"+n.Client+path+room.id+"/count", header, body)
}

// waitProgress waits until every alarm that is due by a time has run, and each caller has had a response since. It calls each
// function of meanwhile while it waits.
func (l *tallies) waitProgress(since time.Time, meanwhile ...func()) {
	l.t.Helper()
	harness.Retry(l.t, harness.Timeout, func() error {
		for _, f := range meanwhile {
			f()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		for i, room := range l.rooms {
			if s := l.checker[room.id]; s.alarm < alarmAt(since) {
				return fmt.Errorf("I9: the alarm of room %s at %s has not run", room.id, alarmTime(alarmAt(since)).Format(time.TimeOnly))
			} else if i < len(l.rooms)/2 && s.respondedAt < since.UnixNano() && !l.t.Failed() { // a failure stops the callers
				return fmt.Errorf("I8: room %s does not answer request %d", room.id, s.requests+1)
			}
		}
		return nil
	})
}

// waitResting waits until all rooms without a caller rest at once.
func (l *tallies) waitResting() {
	l.t.Helper()
	harness.WaitFor(l.t, "the rooms to rest", func() bool {
		list, _ := l.nodes[0].AdminAPI().RestingRooms(l.t.Context(), l.app.ID, "", admin.MaxPage)
		return !slices.ContainsFunc(l.rooms[len(l.rooms)/2:], func(room *tallyRoom) bool {
			return !slices.ContainsFunc(list.Rooms, func(resting admin.Room) bool { return resting.Room == room.id })
		})
	})
}

// finish stops the callers, and cancels the alarms.
func (l *tallies) finish() {
	l.t.Helper()
	l.waitProgress(time.Now())
	l.stop()
	for _, room := range l.rooms {
		_, err := l.postUntilAnswered(room, "stop", room.version)
		harness.Check(l.t, err)
	}
}

// checkStore needs the backends to have ended.
func (l *tallies) checkStore(dir string) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	var sum tallySummary
	for id, s := range l.checker {
		if err := s.checkStored(storedContent(l.t, dir, id)); err != nil {
			l.t.Errorf("room %s: %v", id, err)
		}
		sum.requests, sum.alarms, sum.loads, sum.latest = sum.requests+s.requests, sum.alarms+s.alarms, sum.loads+s.loads, max(sum.latest, s.latest)
	}
	l.t.Logf("%d keyed requests, %d alarms and %d loads of their rooms; the latest alarm was %v late",
		sum.requests, sum.alarms, sum.loads, sum.latest.Round(time.Millisecond))
}

// waitPosts waits until the ledgers have confirmed all posts. It needs the callers to have stopped.
func (l *tallies) waitPosts(dir string) {
	l.t.Helper()
	for _, room := range l.rooms {
		harness.WaitFor(l.t, "I12: the posts of room "+room.id, func() bool {
			stored, err := store.ReadRoom(l.t.Context(), store.Dir(dir), room.id)
			return err == nil && stored.UnsentPosts == 0
		})
	}
}

// checkLedgers needs the backends to have ended.
func (l *tallies) checkLedgers(dir string) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, s := range l.checker {
		if err := s.checkLedger(storedContent(l.t, dir, ledgerOf(id))[id]); err != nil {
			l.t.Errorf("room %s: %v", id, err)
		}
	}
}

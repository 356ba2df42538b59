//go:build e2e

package badrelease

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The times of a round count from its start.
const (
	deployAt   = 50 * time.Second
	rollbackAt = deployAt + 10*time.Minute
	endAt      = rollbackAt + soon + 5*time.Second

	// Each actor makes a move in each turn. The last turn is before the rollback, so that no player wakes a room that the cluster forgets.
	firstTurn, turnLength = 10 * time.Second, 130 * time.Second
	// alarmDelay lets one release set alarms for the next.
	alarmDelay = 100 * time.Second
	// overlap is how long two releases run side by side.
	overlap = time.Second
	// patience is how long a guest or an HTTP client waits.
	patience = 20 * time.Second
)

// bug is what is wrong with a release.
type bug struct {
	// Handlers fail in every call. The first is the subject of the round, and the others make the backend call it.
	Handlers []string
	// Returns makes a Go handler return an error instead of panicking.
	Returns bool
}

func (b bug) String() string {
	name := b.Handlers[0]
	if b.Returns {
		name += "-returns"
	}
	return name
}

// release is one backend of a round. Those with the same secret share a store.
type release struct {
	Name, Secret string
	Bug          bug

	log   io.Writer
	onHit func()
}

// launcher starts a backend. stop shuts it down in order, and waits for that.
type launcher func(release) (stop func())

// actor makes the same move in each turn.
type actor struct {
	play func(ctx context.Context, room string, m move) outcome
	// room is a name, in which # stands for the turn, or the kind of a room to create.
	room, via, to string
	sendsMessages bool
}

// entry is a move, as its player has seen it.
type entry struct {
	move
	room           string
	isMessage      bool
	sent, answered time.Time
	outcome        outcome
}

// round is the life of one app: a good release, a bad one, and the good one again.
type round struct {
	bug   bug
	app   app
	start time.Time
	logs  testenv.Buffer
	hits  atomic.Int64 // the failures of the bug's first handler

	mu      sync.Mutex
	entries []entry

	// These two are set at the end.
	contents map[string]content
	readErrs []error
}

func (r *round) run(ctx context.Context, launch launcher) {
	r.start = time.Now()
	deploy := func(name string, b bug) (stop func()) {
		return launch(release{Name: name, Secret: r.app.secret, Bug: b, log: &r.logs, onHit: func() { r.hits.Add(1) }})
	}

	stopFirst := deploy("first", bug{})
	stopPlayers := r.startPlayers(ctx)

	r.sleepUntil(deployAt - overlap)
	stopBad := deploy("bad", r.bug)
	r.sleepUntil(deployAt)
	stopFirst()

	r.sleepUntil(rollbackAt - overlap)
	stopLast := deploy("last", bug{})
	r.sleepUntil(rollbackAt)
	stopBad()

	r.sleepUntil(endAt)
	stopPlayers()
	r.readRooms()
	stopLast()
}

func (r *round) sleepUntil(at time.Duration) { time.Sleep(time.Until(r.start.Add(at))) }

func (r *round) startPlayers(ctx context.Context) (stop func()) {
	var residents []*player
	resident := func() func(context.Context, string, move) outcome {
		p := &player{app: r.app, user: fmt.Sprint("resident ", len(residents))}
		residents = append(residents, p)
		return p.send
	}
	actors := []actor{
		// Wallets trade, and take back a gift that fails. Ann's stays loaded, whereas the others rest after their request.
		{resident(), "wallet:ann", "", "wallet:bob", true},
		{resident(), "wallet:ann", "", closedWallet, true},
		{r.app.request, "wallet:giver-#", "", "wallet:bob", false},
		{r.app.request, "wallet:refused-#", "", closedWallet, false},

		// These senders have no postFailed. A match deletes itself with its post, and a farm rests before and after it.
		{r.app.create, "match", "alarm", "scores", false},
		{r.app.request, "farm:#", "alarm", "scores", false},
		{resident(), "arena", "tick", "scores", true},
		{r.app.visit, "arena", "do", "scores", true},
		{r.app.request, "arena", "alarm", "scores", false},

		// Lobbies never throw, although one of their targets may.
		{resident(), "lobby:east", "", "lobby:west", true},
		{r.app.request, "lobby:east", "", "scores", false},
		{r.app.request, "lobby:east", "alarm", "lobby:west", false},
		{r.app.request, "lobby:#", "alarm", "lobby:west", false},
	}

	ctx, cancel := context.WithCancel(ctx)
	var playing sync.WaitGroup
	for i, a := range actors {
		playing.Go(func() { r.act(ctx, i, a) })
	}

	return func() {
		cancel()
		playing.Wait()
		for _, p := range residents {
			p.running.Wait()
		}
	}
}

// act plays an actor's turns. An actor misses those in which it still waits for an answer.
func (r *round) act(ctx context.Context, index int, a actor) {
	offset := firstTurn + time.Duration(index)*time.Second
	for turn := 0; ; turn++ {
		at := offset + time.Duration(turn)*turnLength
		if at >= rollbackAt {
			return
		}
		if time.Since(r.start) > at {
			continue
		}
		r.sleepUntil(at)

		e := entry{room: strings.ReplaceAll(a.room, "#", fmt.Sprint(turn)), isMessage: a.sendsMessages, sent: time.Now()}
		e.move = move{ID: fmt.Sprintf("%d.%d", index, turn), To: a.to, Via: a.via}
		if a.via == "alarm" {
			e.Due = e.sent.Add(alarmDelay).UnixMilli()
		}
		e.outcome = a.play(ctx, e.room, e.move)
		e.answered = time.Now()

		r.mu.Lock()
		r.entries = append(r.entries, e)
		r.mu.Unlock()
	}
}

// readRooms fetches the content of all rooms but the matches, which are deleted.
func (r *round) readRooms() {
	r.contents = map[string]content{"match": {}}
	for _, e := range r.entries {
		for _, room := range []string{e.room, e.To} {
			if _, isRead := r.contents[room]; isRead {
				continue
			}
			time.Sleep(100 * time.Millisecond) // the node limits the rate of requests
			c, err := r.app.fetch(http.MethodGet, room, nil)
			if err != nil {
				r.readErrs = append(r.readErrs, err)
			}
			r.contents[room] = c
		}
	}
}

//go:build e2e

package badrelease

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// This file is the game for the Go SDK. testdata/game.mjs is its twin.

const (
	tickInterval = 10 * time.Second
	// doDelay is how long a timer waits before it calls Room.Do.
	doDelay = 7 * time.Second
	// closedWallet refuses every post.
	closedWallet = "wallet:closed"
	bugText      = "the bug of this release"
)

// move is what a player asks of a room: to post the move's ID to another room.
type move struct {
	ID, To string
	// Via is "tick", "do" or "alarm" for a post that is left to that handler. Otherwise the room posts at once.
	Via string
	// Due is the time of the alarm, in Unix milliseconds.
	Due int64
}

// content is what a room saves.
type content struct {
	// Waiting has the moves whose post is left to a later handler.
	Waiting []move
	// Effects has the times, in Unix milliseconds, of each effect: "played ID", "posted ID", "received ID" and "refunded ID".
	Effects map[string][]int64
	// LongestTick is the longest time between two ticks, in milliseconds.
	LongestTick int64
}

func contentOf(r *sdk.Room) *content { return r.Data.(*content) }

func (c *content) record(effect, id string) {
	c.Effects[effect+" "+id] = append(c.Effects[effect+" "+id], time.Now().UnixMilli())
}

// game returns the handlers of one release. A lobby has the handlers of an arena, but never the bug.
func game(b bug, onHit func()) sdk.Handlers {
	faulty, sound := rules{b, onHit}, rules{}

	wallet := faulty.handlers()
	wallet.PostFailed = faulty.refund

	return sdk.Handlers{Kinds: map[string]sdk.Handlers{
		"wallet": wallet,
		"arena":  faulty.handlers(),
		"match":  faulty.handlers(),
		"farm":   faulty.handlers(),
		"scores": faulty.handlers(),
		"lobby":  sound.handlers(),
	}}
}

// rules are the handlers of a room. Each one does all its work before it fails, so that the backend has something to undo.
type rules struct {
	bug   bug
	onHit func()
}

// fail panics or returns an error if the handler has the bug.
func (g rules) fail(handler string) error {
	if !slices.Contains(g.bug.Handlers, handler) {
		return nil
	}
	if handler == g.bug.Handlers[0] {
		g.onHit()
	}
	if g.bug.Returns {
		return errors.New(bugText)
	}
	panic(bugText)
}

func (g rules) handlers() sdk.Handlers {
	h := sdk.Handlers{
		NewRoom:    g.create,
		Load:       g.load,
		Join:       func(*sdk.Room, *sdk.Session) error { return g.fail("join") },
		Leave:      func(*sdk.Room, *sdk.Session) { must(g.fail("leave")) },
		Disconnect: func(*sdk.Room, *sdk.Session) { must(g.fail("disconnect")) },
		Reconnect:  func(*sdk.Room, *sdk.Session) { must(g.fail("reconnect")) },
		Rejoined:   func(*sdk.Room) { must(g.fail("rejoined")) },
		Message:    g.message,
		Request:    g.request,
		Alarm:      g.alarm,
		Post:       g.post,
		Save:       g.save,
		Gone:       func(*sdk.Room) { must(g.fail("release")) },
	}
	if slices.Contains(g.bug.Handlers, "error") {
		h.Error = func(*sdk.Room, sdk.Failure) sdk.Recovery {
			must(g.fail("error"))
			return sdk.Continue
		}
	}
	return h
}

func (g rules) create(r *sdk.Room, _ string, data []byte) error {
	r.Data = &content{Effects: map[string][]int64{}}
	g.play(r, data)
	return g.fail("create")
}

func (g rules) load(r *sdk.Room) error {
	r.Data = &content{Effects: map[string][]int64{}}
	if r.Saved() != nil {
		must(json.Unmarshal(r.Saved(), r.Data))
	}

	if r.Name() == "arena" || r.Name() == "lobby:east" {
		r.Every(tickInterval, func(elapsed time.Duration) { g.tick(r, elapsed) })
		g.doLater(r)
	}
	return g.fail("load")
}

func (g rules) save(r *sdk.Room) ([]byte, error) {
	if err := g.fail("save"); err != nil {
		return nil, err
	}
	return json.Marshal(r.Data)
}

func (g rules) message(r *sdk.Room, _ *sdk.Session, data []byte) {
	g.play(r, data)
	must(g.fail("message"))
}

// request plays the move in a POST, after which a farm or a wallet rests. It answers with the room's content.
func (g rules) request(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
	if req.Method == http.MethodPost {
		data, err := io.ReadAll(req.Body)
		must(err)
		g.play(r, data)
		if r.Kind() == "farm" || r.Kind() == "wallet" {
			must(r.Release())
		}
	}

	must(g.fail("request"))
	must(json.NewEncoder(w).Encode(r.Data))
}

func (g rules) play(r *sdk.Room, data []byte) {
	var m move
	must(json.Unmarshal(data, &m))
	c := contentOf(r)
	c.record("played", m.ID)
	c.Waiting = append(c.Waiting, m)

	postWaiting(r, "")
	setAlarm(r)
	if m.Via == "do" {
		g.doLater(r)
	}
}

func (g rules) tick(r *sdk.Room, elapsed time.Duration) {
	c := contentOf(r)
	c.LongestTick = max(c.LongestTick, elapsed.Milliseconds())
	postWaiting(r, "tick")
	must(g.fail("tick"))
}

func (g rules) doLater(r *sdk.Room) {
	time.AfterFunc(doDelay, func() {
		_ = r.Do(func() { // if the room has left, its next load calls doLater again
			postWaiting(r, "do")
			must(g.fail("do"))
		})
	})
}

// alarm ends a match, and lets a farm rest again.
func (g rules) alarm(r *sdk.Room, _ sdk.AlarmInfo) error {
	postWaiting(r, "alarm")
	setAlarm(r)

	switch r.Kind() {
	case "match":
		must(r.Delete())
	case "farm":
		must(r.Release())
	}
	return g.fail("alarm")
}

func (g rules) post(r *sdk.Room, post sdk.Post) error {
	if r.Name() == closedWallet {
		return &sdk.CloseError{Code: 4600, Reason: "This wallet is closed"}
	}
	contentOf(r).record("received", string(post.Data))
	return g.fail("post")
}

// refund is the handler from the manual's page on posts.
func (g rules) refund(r *sdk.Room, failure sdk.PostFailure) {
	if failure.Reason != sdk.PostUnreachable {
		contentOf(r).record("refunded", string(failure.Data))
	}
	must(g.fail("postFailed"))
}

// postWaiting makes the posts that are left to a handler, and are due.
func postWaiting(r *sdk.Room, via string) {
	c := contentOf(r)
	var left []move
	for _, m := range c.Waiting {
		if m.Via != via || m.Due > time.Now().UnixMilli() {
			left = append(left, m)
			continue
		}
		must(r.Post(m.To, []byte(m.ID)))
		c.record("posted", m.ID)
	}
	c.Waiting = left
}

// setAlarm sets the alarm for the first move that waits for one, unless the room has an alarm.
func setAlarm(r *sdk.Room) {
	waiting := contentOf(r).Waiting
	first := slices.IndexFunc(waiting, func(m move) bool { return m.Via == "alarm" })
	if first >= 0 && r.Alarm().IsZero() {
		must(r.SetAlarm(time.UnixMilli(waiting[first].Due)))
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

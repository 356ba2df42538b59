//go:build e2e

package real

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file draws and runs one order of the test of names, and checks what its callers are told.

// roomOrder is a random series of calls to one room. Only one goroutine runs it.
type roomOrder struct {
	app   *namesApp
	index int
	name  string
	id    wire.RoomID
	rand  *rand.Rand

	lastNumber int
	// saved has the entries of the content that the store must have, if the app has one.
	saved []string
	// mayBeNameless is set once a caller by ID may have had the room stored.
	mayBeNameless bool
	// posts has the posts by name, all of which must arrive in the end.
	posts []roomCall

	mu      sync.Mutex
	history []string
	// trustedUpTo is the number of the last call whose writes the kind may inherit from the outer handlers.
	trustedUpTo int
}

func (o *roomOrder) note(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.history = append(o.history, fmt.Sprintf(format, args...))
}

func (o *roomOrder) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return fmt.Sprintf("room %q (%v), after:\n\t%s", o.name, o.id, strings.Join(o.history, "\n\t"))
}

func (o *roomOrder) trustCallsSoFar() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.trustedUpTo = o.lastNumber
}

func (o *roomOrder) trusts(call roomCall) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return call.number <= o.trustedUpTo
}

func (o *roomOrder) pick(choices ...string) string { return choices[o.rand.IntN(len(choices))] }

func (o *roomOrder) newCall(byID bool, entrance, action string) roomCall {
	o.lastNumber++
	return roomCall{o.index, o.lastNumber, byID, entrance, action}
}

func (o *roomOrder) drawCall(byID bool) roomCall {
	entrances := []string{"native", "websocket", "request", "request", "request"}
	actions := []string{"write", "release"}
	if byID {
		entrances = append(entrances, "hathora")
	}
	if o.app.hasStore() {
		entrances = append(entrances, "post")
		actions = append(actions, "pay", "owe")
	}

	switch entrance := o.pick(entrances...); entrance {
	case "request":
		return o.newCall(byID, entrance, o.pick(actions...))
	case "post":
		return o.newCall(byID, entrance, "write")
	default:
		return o.newCall(byID, entrance, o.pick("write", "stay", "refuse"))
	}
}

// storeBeforehand leaves the room as an earlier release or an earlier version of the game may have stored it.
func (o *roomOrder) storeBeforehand(ctx context.Context) error {
	storedName := o.pick("", o.id.String(), o.name)
	hasContent, hasPost := o.rand.IntN(4) > 0, o.rand.IntN(2) == 0
	call := o.newCall(storedName != o.name, "request", "owe")
	entry := outerSet + "=" + call.String()
	o.note("stored with the name %q, content: %t, unsent post: %t", storedName, hasContent, hasPost)
	if storedName == o.name {
		o.trustCallsSoFar()
	} else {
		o.mayBeNameless = true
	}

	const epoch = 1
	var outbox store.Outbox
	if hasPost {
		post := store.Post{Target: "bank:" + call.String()}
		post.Number, post.Time, post.Data = wire.PostNumber{Epoch: epoch, Counter: 1}, o.app.started.UnixMilli(), []byte(entry)
		outbox = store.Outbox{LastCounter: 1, Name: storedName, Posts: []store.Post{post}}
	}
	writer, _, err := store.Open(ctx, store.Dir(o.app.backend.Dir), o.id, epoch)
	if err != nil {
		return err
	}
	if !hasContent {
		return writer.DeleteLeaving(ctx, store.Remains{Outbox: outbox})
	}
	o.saved = []string{entry}
	return writer.Commit(ctx, store.State{Name: storedName, Content: []byte(entry), Outbox: outbox})
}

// step draws from the random source in the same way whatever the room has answered, so that a seed repeats its orders.
func (o *roomOrder) step(ctx context.Context) error {
	byID, keeps := o.rand.IntN(5) < 3, o.rand.IntN(2) == 0
	switch o.pick("call", "call", "call", "call", "call", "race", "race", "delete", "move", "create") {
	case "race":
		return o.run(ctx, keeps, o.drawCall(true), o.drawCall(false))
	case "delete":
		return o.run(ctx, keeps, o.newCall(byID, "request", "delete"))
	case "move":
		// A move fails if the room is not running, which is an order like any other.
		_, err := o.app.admin.MoveRoom(ctx, o.app.callers.app.ID, o.id.String(), admin.MoveRequest{DiscardState: !o.app.hasStore()})
		o.note("move: %v", err)
		return nil
	case "create":
		return o.create(ctx)
	}
	return o.run(ctx, keeps, o.drawCall(byID))
}

// run makes some calls at once. If one is told to claim the room, it does that, with --keep or --discard.
func (o *roomOrder) run(ctx context.Context, keeps bool, calls ...roomCall) error {
	savedBefore := slices.Clone(o.saved)
	answers := make([]roomAnswer, len(calls))
	var calling sync.WaitGroup
	for i, call := range calls {
		o.mayBeNameless = o.mayBeNameless || call.byID && call.action != "refuse" && o.app.backend.HasOuter
		calling.Go(func() { answers[i] = o.call(ctx, call) })
	}
	calling.Wait()

	for i, call := range calls {
		if answers[i].asksForClaim() && !call.byID {
			return o.claimAndRepeat(ctx, call, keeps) // no call follows one by name
		}
		if err := o.checkAnswer(call, answers[i], savedBefore); err != nil {
			return err
		}
	}
	return nil
}

func (o *roomOrder) call(ctx context.Context, call roomCall) (answer roomAnswer) {
	room := o.name
	if call.byID {
		room = o.id.String()
	}
	if call.entrance == "post" {
		answer = o.post(ctx, call, room)
	} else {
		answer = o.app.callers.call(ctx, call, room, "")
	}
	o.note("%v: %d %s", call, answer.code, answer.text)
	return answer
}

// post returns once the post has arrived, or has a reason to wait.
func (o *roomOrder) post(ctx context.Context, call roomCall, target string) roomAnswer {
	answer := o.app.callers.call(ctx, call, courierOf(call), target)
	if !answer.isAccepted() || call.byID && !o.app.backend.HasOuter {
		return answer
	}
	isSettled := o.app.poll(func() bool { return o.app.hasDelivered(call) || !call.byID && o.needsClaim() })
	if !isSettled {
		return roomAnswer{http.StatusRequestTimeout, "the post has not arrived"}
	}
	return answer
}

func (o *roomOrder) needsClaim() bool {
	room := o.app.read(o.id.String())
	return setOf(o.name) == walletSet && room.Kind == "" && room.Name != o.name && (room.Content != nil || room.UnsentPosts > 0)
}

// checkAnswer judges any answer but the advice to claim the room, and keeps track of what the room must have saved.
func (o *roomOrder) checkAnswer(call roomCall, answer roomAnswer, savedBefore []string) error {
	switch {
	case call.action == "refuse" && answer.code == codeRefusedAsAsked:
		return nil
	case call.byID && o.app.refusesUnknownIDs() && answer.isNotFound():
		o.app.count("an ID was refused")
		return nil
	case !answer.isAccepted():
		return fmt.Errorf("%v did not get in", call)
	case call.entrance == "post":
		if !call.byID {
			o.posts = append(o.posts, call)
		}
		return nil
	}

	entries := strings.Fields(answer.text)
	for _, entry := range savedBefore {
		if !slices.Contains(entries, entry) {
			return fmt.Errorf("%v found that the room has lost %s", call, entry)
		}
	}
	if call.action == "delete" {
		o.saved = nil
	} else if call.entrance == "request" && o.app.hasStore() { // the response has followed the commit
		o.saved = entries
	}
	return nil
}

// claimAndRepeat follows the advice that a caller by name has got. A session by ID that returns can store a discarded room again, and the
// room can change between the advice and the command, so a few rounds may be needed.
func (o *roomOrder) claimAndRepeat(ctx context.Context, call roomCall, keeps bool) error {
	if !o.app.hasStore() || setOf(o.name) != walletSet || !o.mayBeNameless {
		return fmt.Errorf("%v was told to claim a room that needs no claim", call)
	}
	for range 5 {
		isKept, err := o.claim(keeps)
		if err != nil {
			return err
		}
		answer := o.callAfterClaim(ctx, call)
		if !answer.asksForClaim() {
			return o.checkAnswer(call, answer, o.saved)
		}
		if isKept {
			break
		}
	}
	return fmt.Errorf("%v is still refused after the claim", call)
}

// callAfterClaim waits until the node has forgotten the refusal of a room that no handlers could load.
func (o *roomOrder) callAfterClaim(ctx context.Context, call roomCall) (answer roomAnswer) {
	o.app.poll(func() bool {
		answer = o.app.callers.call(ctx, call, o.name, "")
		return !answer.asksForClaim() || !answer.isNotFound()
	})
	o.note("%v: %d %s", call, answer.code, answer.text)
	return answer
}

func (o *roomOrder) claim(keeps bool) (isKept bool, err error) {
	flag := "--discard"
	if keeps {
		flag = "--keep"
		o.trustCallsSoFar()
	}
	_, err = o.app.callers.node.CLI("store", "claim", o.name, flag, "--app", o.app.callers.app.ID, "--store", o.app.backend.Dir)
	o.note("store claim %s: %v", flag, err)

	isOvertaken := err != nil && (strings.Contains(err.Error(), "meanwhile") || strings.Contains(err.Error(), "needs no claim"))
	if err != nil && !isOvertaken {
		return false, err
	}
	if !keeps { // even a command that a backend has overtaken may have deleted the room
		o.saved = nil
	}
	if err == nil {
		o.app.count("a room was claimed with " + flag)
	}
	return keeps && err == nil, nil
}

// create offers the room's name as the data of a new room, which gets the name's kind but never the name. That room is deleted with an
// unsent post, and then called by its ID, which selects no kind.
func (o *roomOrder) create(ctx context.Context) error {
	callers := o.app.callers
	owe, remove, write := o.newCall(true, "request", "owe"), o.newCall(true, "request", "delete"), o.newCall(true, "request", "write")
	created, err := callers.create(ctx, owe, o.name)
	o.note("create: %s %v", created, err)
	if !o.app.hasStore() { // only a store keeps a created room's kind, or its posts
		return nil
	} else if err != nil {
		return err
	}

	for _, call := range []roomCall{owe, remove} {
		answer := callers.call(ctx, call, created, "")
		if !strings.HasSuffix(answer.text, setOf(o.name)+"="+call.String()) {
			return fmt.Errorf("the created room has answered %v with %v", call, answer)
		}
	}
	callers.call(ctx, write, created, "") // only the reports of the handlers count
	return nil
}

// finish checks that a caller by name gets in, and that every post by name then arrives.
func (o *roomOrder) finish(ctx context.Context) error {
	if err := o.run(ctx, o.rand.IntN(2) == 0, o.newCall(false, "request", "write")); err != nil {
		return err
	}

	var errs []error
	for _, call := range o.posts {
		if !o.app.hasDelivered(call) { // the courier tries again when it is released and loaded, without its usual pause
			o.app.callers.call(ctx, call, courierOf(call), "")
			o.app.callers.call(ctx, call, courierOf(call), "")
		}
		if !o.app.poll(func() bool { return o.app.hasDelivered(call) }) {
			errs = append(errs, fmt.Errorf("the post %v has not arrived", call))
		}
	}
	return errors.Join(errs...)
}

func courierOf(call roomCall) string { return courierSet + ":" + call.String() }

// poll is like harness.Poll, but gives up once another order has failed.
func (a *namesApp) poll(done func() bool) bool {
	return harness.Poll(harness.Timeout, func() bool { return done() || a.t.Failed() })
}

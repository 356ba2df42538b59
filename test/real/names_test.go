//go:build e2e

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const ordersPerApp, stepsPerOrder = 18, 7

// Rule 47.1: In both SDKs, no order of joins, requests, posts and creates, by ID or by name, runs a handler under the name of another
// kind, or gives a kind what other handlers have written. Stored content is never lost. A caller by name gets in, at the latest after
// `trunkline store claim`.
func TestNoOrderOfCallersBorrowsANameOrAKind(t *testing.T) {
	testenv.CountsMessages(t)
	// This test keeps both cores busy, so it does not run beside those that count ticks.
	node := harness.NewServe(t).Start()
	var apps sync.WaitGroup // they often wait, so they need no places of -parallel
	for _, sdk := range backendSDKs {
		for _, hasOuter := range []bool{true, false} {
			for _, hasStore := range []bool{true, false} {
				name := fmt.Sprintf("%s,outer=%t,store=%t", sdk, hasOuter, hasStore)
				apps.Go(func() { t.Run(name, func(t *testing.T) { newNamesApp(t, node, sdk, hasOuter, hasStore).run() }) })
			}
		}
	}
	apps.Wait()
}

// namesApp runs many orders at once, each on a room of its own, and checks every run of a handler.
type namesApp struct {
	t       *testing.T
	sdk     string
	backend namesBackend
	callers *roomCallers
	admin   *admin.Client
	started time.Time
	orders  []*roomOrder // constant once a backend runs

	seen eventlog.Log[string] // the situations that the orders have reached
}

func newNamesApp(t *testing.T, node *harness.Node, sdk string, hasOuter, hasStore bool) *namesApp {
	app := harness.NewApp("names")
	a := &namesApp{t: t, sdk: sdk, admin: node.AdminAPI(), started: time.Now()}
	a.callers = &roomCallers{node: node, app: app, hasOuter: hasOuter, onEnd: a.checkEnd}
	a.backend = namesBackend{Tunnel: node.Tunnel, Secret: app.Secret, HasOuter: hasOuter}
	if hasStore {
		a.backend.Dir = t.TempDir()
		_, err := store.Check(t.Context(), store.Dir(a.backend.Dir))
		harness.Check(t, err)
	}

	seed := testenv.Seed(t)
	for i := range ordersPerApp {
		o := &roomOrder{app: a, index: i, name: fmt.Sprint("wallet:", i), rand: rand.New(rand.NewPCG(seed, uint64(i)))}
		if hasOuter && i%6 == 0 {
			o.name = fmt.Sprint("Chat ", i)
		}
		o.id = a.idOf(o.name)
		if hasStore && i%5 < 2 {
			harness.Check(t, o.storeBeforehand(t.Context()))
		}
		a.orders = append(a.orders, o)
	}
	return a
}

// run kills the backends once, at a random point of each order.
func (a *namesApp) run() {
	ctx, leaveAll := context.WithCancel(a.t.Context())
	defer a.callers.sessions.Wait()
	defer leaveAll()

	stepsLeft := make([]int, len(a.orders))
	backends := a.startBackends()
	a.runAll(func(o *roomOrder) error {
		stepsLeft[o.index] = o.rand.IntN(stepsPerOrder)
		return a.runSteps(ctx, o, stepsPerOrder-stepsLeft[o.index])
	})
	backends.Kill()

	backends = a.startBackends()
	a.runAll(func(o *roomOrder) error {
		o.note("crash")
		return a.runSteps(ctx, o, stepsLeft[o.index])
	})
	a.runAll(func(o *roomOrder) error { return o.finish(ctx) })
	backends.Kill()
	a.checkCoverage()
}

func (a *namesApp) runAll(run func(*roomOrder) error) {
	var running sync.WaitGroup
	for _, o := range a.orders {
		running.Go(func() {
			if err := run(o); err != nil {
				a.t.Errorf("%v in %v", err, o)
			}
		})
	}
	running.Wait()
	if a.t.Failed() {
		a.t.FailNow()
	}
}

func (a *namesApp) runSteps(ctx context.Context, o *roomOrder, steps int) error {
	for range steps {
		if err := o.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (a *namesApp) startBackends() (p *harness.Process) {
	var attached eventlog.Log[bool]
	onEvent := func(e harness.Event) {
		var run handlerRun
		if e.Op == "attached" {
			attached.Add(true)
		} else if json.Unmarshal([]byte(e.Text), &run) == nil {
			a.checkRun(run)
		}
	}
	if a.sdk == "go" {
		p = harness.StartRole(a.t, nil, "go-backends", &a.backend, onEvent)
	} else {
		options, err := json.Marshal(a.backend)
		harness.Check(a.t, err)
		p = harness.Start(a.t, "js-backends", exec.Command("node", "names_backend.mjs", string(options)), func(line string) {
			if e := new(harness.Event); json.Unmarshal([]byte(line), e) == nil {
				onEvent(*e)
			}
		})
	}
	harness.WaitNext(a.t, "the first backend to attach", &attached)
	harness.WaitNext(a.t, "the second backend to attach", &attached)
	return p
}

func (a *namesApp) hasStore() bool { return a.backend.Dir != "" }

func (a *namesApp) refusesUnknownIDs() bool { return a.hasStore() || !a.backend.HasOuter }

func (a *namesApp) idOf(room string) wire.RoomID {
	id, _ := wire.RoomOf(wire.AppIDOf(a.backend.Secret), room) // all names of this test are valid
	return id
}

// read returns the zero value if the store lacks the room, or a backend keeps changing it.
func (a *namesApp) read(room string) store.Room {
	stored, _ := store.ReadRoom(a.t.Context(), store.Dir(a.backend.Dir), a.idOf(room).String())
	return stored
}

func (a *namesApp) hasDelivered(call roomCall) bool {
	courier := a.read(courierOf(call))
	return courier.Kind == courierSet && courier.UnsentPosts == 0
}

// setOf returns the handlers that a name or a kind selects.
func setOf(name string) string {
	switch kind, _, _ := strings.Cut(name, ":"); kind {
	case walletSet, bankSet, courierSet:
		return kind
	}
	return outerSet
}

// checkRun has the rules for what a handler may see.
func (a *namesApp) checkRun(run handlerRun) {
	expect := func(holds bool, fault string) {
		if !holds {
			a.t.Errorf("%s: %+v in %v", fault, run, a.orderOf(run))
		}
	}
	expect(setOf(run.Kind) == run.Set, "a handler runs in a room of another kind")
	expect(run.Name == run.ID || setOf(run.Name) == run.Set, "a handler runs under the name of another kind")
	expect(a.idOf(run.Name).String() == run.ID, "a handler runs under the name of another room")

	switch {
	case run.Set == courierSet:
		expect(parseCall(run.Call).byID, "a post by name is given up")
	case run.Set == bankSet:
		a.count("a bank got a post")
		expect(a.mayInherit(setOf(run.FromKind), run.Content) || a.isTrusted(run.Content), "a post has the kind of other handlers")
		hasName := a.idOf(run.From).String() != run.From
		expect(!hasName || a.mayInherit(setOf(run.From), run.Content), "a post has the name of other handlers")
	case run.Handler == "load":
		for entry := range strings.FieldsSeq(run.Content) {
			expect(a.mayInherit(run.Set, entry), "a room loads what other handlers have written")
		}
	case run.Call != "":
		call := parseCall(run.Call)
		a.count(fmt.Sprintf("%s handled a call with byID=%t", run.Set, call.byID))
		expect(call.byID || run.Name == a.orders[call.order].name, "a caller by name is in a room without that name")
		expect(run.Handler == "post" || run.ByID == call.byID, "a handler is misled about how its caller has named the room")
	}
}

// mayInherit reports whether a set of handlers may have an entry as its own.
func (a *namesApp) mayInherit(set, entry string) bool {
	return strings.HasPrefix(entry, set+"=") || set == walletSet && a.isTrusted(entry)
}

// isTrusted reports whether an entry was stored with its room's name before the kind existed, or was kept by a claim.
func (a *namesApp) isTrusted(entry string) bool {
	writer, text, _ := strings.Cut(entry, "=")
	call := parseCall(text)
	return writer == outerSet && a.orders[call.order].trusts(call)
}

// orderOf returns nil if the run concerns no order's room.
func (a *namesApp) orderOf(run handlerRun) *roomOrder {
	for _, o := range a.orders {
		if o.id.String() == run.ID || run.From != "" && o.id == a.idOf(run.From) || run.Call != "" && o.index == parseCall(run.Call).order {
			return o
		}
	}
	return nil
}

// checkEnd also covers a session that has stayed through releases, moves and the crash.
func (a *namesApp) checkEnd(call roomCall, end roomAnswer) {
	if !call.byID && end.isNotFound() && !end.invitesRetry() && !end.asksForClaim() {
		a.t.Errorf("%v got the refusal of an ID, %q, in %v", call, end.text, a.orders[call.order])
	}
}

func (a *namesApp) count(situation string) { a.seen.Add(situation) }

// checkCoverage keeps the test from passing because its orders reach nothing.
func (a *namesApp) checkCoverage() {
	for situation, isPossible := range map[string]bool{
		"wallet handled a call with byID=false": true,
		"wallet handled a call with byID=true":  true,
		"outer handled a call with byID=false":  a.backend.HasOuter,
		"outer handled a call with byID=true":   a.backend.HasOuter,
		"an ID was refused":                     a.refusesUnknownIDs(),
		"a bank got a post":                     a.hasStore(),
		"a room was claimed":                    a.hasStore(),
	} {
		times := len(a.seen.Filter(func(seen string) bool { return strings.HasPrefix(seen, situation) }))
		if isPossible && times == 0 {
			a.t.Errorf("in no order, %s", situation)
		}
	}
}

//go:build e2e

package real

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// crashingApp has one backend at a time, each at the next node. Its clients are at node 0, and its operator asks node 1.
type crashingApp struct {
	harness.App
	t               *testing.T
	nodes           harness.Cluster
	sdk, fault, dir string
	started         int
	backend         *harness.Process
	stops           eventlog.Log[harness.Event]
	lastStop        time.Time // of the last backend that replace has waited for
	lastVerdict     time.Time
	guiltyID        string
	refusals        *refusalClock
}

// Rule 16.1: A message, post, request, join or load stops at most four backends of either SDK, and no other room loses anything.
//
// The test starts about 90 processes, so it does not run beside the others.
func TestRoomThatStopsItsBackendsIsContained(t *testing.T) {
	testenv.CountsMessages(t)
	nodes := harness.NewCluster(t, 3, harness.NewServe, "--backend-wait", "30s").Start() // a request must outlast the start of a backend
	nodes.WaitHealthy()
	cases := map[string]func(*crashingApp){
		"message": (*crashingApp).message, "join": (*crashingApp).join, "request": (*crashingApp).request,
		"load": (*crashingApp).load, "save": (*crashingApp).save, "alarm": (*crashingApp).alarm, "release": (*crashingApp).release,
		"post": (*crashingApp).post,
	}
	var running errgroup.Group // they mostly wait, so they need no places of -parallel
	running.SetLimit(8)
	for _, kind := range []string{"go exit", "js exit", "js block"} {
		sdk, fault, _ := strings.Cut(kind, " ")
		for name, test := range cases {
			if fault == "block" && name != "message" && name != "alarm" {
				continue
			}
			running.Go(func() error {
				repeatIfLate(t, kind+" "+name, func(t *testing.T, refusals *refusalClock) {
					a := &crashingApp{App: harness.NewApp("crashes"), t: t, nodes: nodes, sdk: sdk, fault: fault, dir: t.TempDir(), refusals: refusals}
					a.startBackend()
					defer a.startNeighbour()()
					test(a)
				})
				return nil
			})
		}
	}
	running.Wait()
}

func (a *crashingApp) startBackend() {
	var attached eventlog.Log[bool]
	onEvent := func(e harness.Event) {
		if e.Op == "stops" {
			a.stops.Add(e)
		} else {
			attached.Add(true)
		}
	}
	tunnel := a.nodes.TunnelAddrs()[a.started%len(a.nodes)]
	a.started++
	if a.sdk == "go" {
		a.backend = harness.StartRole(a.t, nil, "go-backend", &crashingBackend{[]string{tunnel}, a.Secret, a.dir, a.fault}, onEvent)
	} else {
		a.backend = harness.Start(a.t, "js-backend", exec.Command("node", "crashing_backend.mjs", tunnel, a.Secret, a.dir, a.fault), func(line string) {
			if e := new(harness.Event); json.Unmarshal([]byte(line), e) == nil {
				onEvent(*e)
			}
		})
	}
	if a.started == 1 { // a later one may stop before it says so
		harness.WaitNext(a.t, "the backend to attach", &attached)
		a.nodes.WaitAll("the app's key", func(n *harness.Node) bool { return len(n.Backends(a.App)) > 0 })
	}
}

func (a *crashingApp) token(user string) string {
	token, err := sdk.IssueToken(sdk.Secret(a.Secret), sdk.UserToken{User: user})
	harness.Check(a.t, err)
	return token
}

func (a *crashingApp) connect(room, user string) *harness.Client {
	return a.Connect(a.t, sdk.ClientConfig{Addrs: []string{"ws://" + a.nodes[0].Client}, FixedAddrs: true, Token: a.token(user), Room: room})
}

func (a *crashingApp) get(room, query string) (status int, body string) {
	node := a.nodes[0]
	return node.Do(http.MethodGet, fmt.Sprintf("http://%s/room/%s?%s", node.Client, room, query), http.Header{"Authorization": {"Bearer " + a.token("ann")}}, "")
}

func (a *crashingApp) flush(c *harness.Client, messages ...string) {
	for _, text := range messages {
		c.SendText(a.t, text)
	}
	harness.Check(a.t, c.Flush(harness.Context(a.t)))
}

// startNeighbour keeps another room busy, and returns a function that checks that this room has stored every message once.
func (a *crashingApp) startNeighbour() (check func()) {
	c, sent := a.connect("neighbour", "bob"), 0
	stop := harness.RunEvery(a.t, 50*time.Millisecond, func(int) {
		if c.Send([]byte("slow")) == nil {
			sent++
		}
	})
	return func() {
		stop()
		if a.t.Failed() || a.refusals.isLate {
			return
		}
		a.flush(c)
		if _, content := a.get("neighbour", ""); strings.Count(content, "slow;") != sent {
			a.t.Errorf("the other room has stored %d of %d messages", strings.Count(content, "slow;"), sent)
		}
	}
}

// replace waits for n more backends to stop in the handler, and starts a new one for each.
func (a *crashingApp) replace(n int, handler string) {
	for range n {
		e := harness.WaitNext(a.t, "a backend to stop", &a.stops)
		if e.Room != handler {
			a.t.Fatalf("a backend has stopped in %s", e.Room)
		}
		a.lastStop = e.Time()
		a.startBackend()
	}
}

// replaceUntilVerdict is like replace, but the last backend is repaired. The room's next try would otherwise stop it on a slow machine.
func (a *crashingApp) replaceUntilVerdict(n int, handler string) {
	a.replace(n-1, handler)
	a.fault = "none"
	a.replace(1, handler)
}

// verdict returns nil while the guilty room has none. It also notes the room's ID.
func (a *crashingApp) verdict() (*admin.RoomCrash, error) {
	why, err := a.nodes[1].AdminAPI().ExplainRoom(a.t.Context(), admin.Filter{App: a.ID, Room: "guilty"})
	a.guiltyID = why.Room.Room
	return why.Room.Crash, err
}

// expectVerdict waits for a verdict that does not end by itself.
func (a *crashingApp) expectVerdict(handler, action string) {
	harness.Retry(a.t, harness.Timeout, func() error {
		if crash, err := a.verdict(); err != nil || crash == nil || crash.Handler != handler || crash.Action != action {
			return fmt.Errorf("the room has the crash %+v (%v) after %d stops", crash, err, len(a.stops.All()))
		}
		return nil
	})
}

// duringRefusal waits for the verdict on the last stop, and runs checks that hold only as long as it refuses something. If it returns
// false, the case must end.
func (a *crashingApp) duringRefusal(handler, action string, checks ...func() error) bool {
	var verdict *admin.RoomCrash
	harness.WaitFor(a.t, "a new verdict", func() bool {
		verdict, _ = a.verdict()
		return verdict != nil && verdict.Time.After(a.lastVerdict)
	})
	a.lastVerdict = verdict.Time
	checkVerdict := func() error {
		if verdict.Handler != handler || verdict.Action != action {
			return fmt.Errorf("the room has the crash %+v after %d stops", verdict, len(a.stops.All()))
		}
		return nil
	}
	return a.refusals.check(a.t, a.lastStop, append([]func() error{checkVerdict}, checks...))
}

func (a *crashingApp) checkQuarantineInList() error {
	list, err := a.nodes[1].CLI("rooms", "list", "--app", a.ID, "--admin", "http://"+a.nodes[1].Admin)
	if marked := regexp.MustCompile(`(?m)^(\S+) .* quarantined$`).FindAllStringSubmatch(string(list), -1); len(marked) != 1 || marked[0][1] != a.guiltyID {
		return fmt.Errorf("want the mark of a quarantine on room %s alone, got (%v):\n%s", a.guiltyID, err, list)
	}
	return nil
}

func (a *crashingApp) checkStops(n int) error {
	if got := len(a.stops.All()); got != n {
		return fmt.Errorf("%d backends have stopped, want %d", got, n)
	}
	return nil
}

func (a *crashingApp) expectStops(n int) { harness.Check(a.t, a.checkStops(n)) }

func (a *crashingApp) post() {
	a.flush(a.connect("teller", "ann"), "tell")
	a.replace(4, "post")
	a.expectVerdict("post", "message_dropped")
	for room, want := range map[string]string{"teller": "tell;post failed;", "guilty": "before;after;"} {
		harness.Retry(a.t, harness.Timeout, func() error {
			if _, got := a.get(room, ""); got != want {
				return fmt.Errorf("the room %s has %q, want %q", room, got, want)
			}
			return nil
		})
	}
	a.expectStops(4)
}

func (a *crashingApp) message() {
	c := a.connect("guilty", "ann")
	for _, text := range []string{"before", "message", "after"} {
		c.SendText(a.t, text)
	}
	a.replace(3, "message")
	fourth := a.backend
	a.replace(1, "message")
	harness.WaitFor(a.t, "the backend of the try to end, even if it is blocked", func() bool { return !fourth.Running() })
	a.flush(c)
	a.expectVerdict("message", "message_dropped")
	lost := 0
	for _, gap := range c.Gaps.All() {
		lost += gap.Lost
	}
	if _, content := a.get("guilty", ""); content != "before;after;" || lost != 1 {
		a.t.Errorf("the room has stored %q, and its client has lost %d messages", content, lost)
	}
	a.expectStops(4)
}

// refuses returns a check that a new client of the guilty room is asked to try later.
func (a *crashingApp) refuses(user string) func() error {
	return func() error {
		var ends eventlog.Log[error]
		c := a.Connect(a.t, sdk.ClientConfig{Addrs: []string{"ws://" + a.nodes[0].Client}, Token: a.token(user), Room: "guilty", OnDisconnected: ends.Add})
		defer c.Stop()
		end, err := ends.Next(harness.Context(a.t))
		if err != nil {
			return fmt.Errorf("wait for a refusal: %w", err)
		}
		if !strings.Contains(end.Error(), "has crashed its backends") {
			return fmt.Errorf("the client has got %w", end)
		}
		return nil
	}
}

func (a *crashingApp) join() {
	player := a.connect("guilty", "ann")
	a.flush(player, "before")
	a.connect("guilty", "mallory")
	a.replaceUntilVerdict(4, "join")
	othersGoOn := func() error {
		a.flush(player, "after")
		return nil
	}
	if a.duringRefusal("join", "user_refused", othersGoOn, a.refuses("mallory")) {
		a.expectStops(4)
	}
}

func (a *crashingApp) request() {
	a.flush(a.connect("guilty", "ann"), "before")
	statuses := make(chan int, 1)
	go func() {
		status, _ := a.get("guilty", "stop")
		statuses <- status
	}()
	a.replace(3, "request")
	first := <-statuses
	go func() {
		status, _ := a.get("guilty", "stop") // the node repeats a request only twice, so its try is the caller's
		statuses <- status
	}()
	a.replace(1, "request")
	a.duringRefusal("request", "request_refused", func() error {
		retried, _ := a.get("guilty", "stop")
		if tried, other := <-statuses, a.content(); first != http.StatusBadGateway || tried != retried || retried != http.StatusServiceUnavailable || other != "before;" {
			return fmt.Errorf("the request has got %d, its retries %d and %d, and another one %q", first, tried, retried, other)
		}
		return a.checkStops(4)
	})
}

func (a *crashingApp) content() string {
	_, content := a.get("guilty", "")
	return content
}

func (a *crashingApp) load() {
	player := a.connect("guilty", "ann")
	a.flush(player, "load")
	a.get("guilty", "release")
	a.replace(4, "load")
	hasFourStops := func() error { return a.checkStops(4) }
	if !a.duringRefusal("load", "quarantined", a.refuses("bob"), hasFourStops, a.checkLoadIsExplained, a.checkQuarantineInList, a.retry) {
		return
	}

	// The retry costs one backend. The next one has the fix.
	a.fault = "none"
	a.replace(1, "load")
	if a.duringRefusal("load", "quarantined", a.retry) {
		a.flush(player, "after")
		a.expectStops(5)
	}
}

func (a *crashingApp) checkLoadIsExplained() error {
	why, err := a.nodes[1].CLI("rooms", "why", "guilty", "--app", a.ID, "--admin", "http://"+a.nodes[1].Admin)
	_, metrics := a.nodes[1].Do(http.MethodGet, "http://"+a.nodes[1].Admin+"/metrics", nil, "")
	series := fmt.Sprintf(`trunkline_crashing_room{app=%q,handler="load",room=%q} 1`, a.ID, a.guiltyID)
	if err != nil || !strings.Contains(string(why), `Its handler "load" crashed`) || !strings.Contains(metrics, series) {
		return fmt.Errorf("the metrics lack %s, or the room is explained as %s (%v)", series, why, err)
	}
	return nil
}

func (a *crashingApp) retry() error {
	_, err := a.nodes[1].CLI("rooms", "retry", "guilty", "--app", a.ID, "--admin", "http://"+a.nodes[1].Admin)
	return err
}

func (a *crashingApp) save() {
	player := a.connect("guilty", "ann")
	a.flush(player, "before")
	player.SendText(a.t, "save")
	a.replaceUntilVerdict(5, "save") // one crash during a save postpones nothing
	if a.duringRefusal("save", "quarantined", a.refuses("bob")) {
		a.expectStops(5)
	}
}

// A release is no call that the next backend repeats, so a crash beside the other room's call leaves it undecided.
func (a *crashingApp) release() {
	const maxStops = 7
	for range maxStops {
		a.get("neighbour", "")                         // it answers once the last crash counts
		if verdict, _ := a.verdict(); verdict != nil { // its refusal may have ended already
			break
		}
		if status, _ := a.get("guilty", "mark&release"); status == http.StatusServiceUnavailable {
			break
		}
		a.replace(1, "release")
	}
	a.duringRefusal("release", "quarantined", a.refuses("bob"))
}

func (a *crashingApp) alarm() {
	a.connect("guilty", "ann").SendText(a.t, "alarm")
	a.replace(4, "alarm")
	harness.WaitNext(a.t, "a backend to stop", &a.stops)
	a.fault = "none" // the next run would leave the other room without a backend
	a.startBackend()
	a.expectVerdict("alarm", "alarm_failed")
	var retries []int
	for _, e := range a.stops.All() {
		retries = append(retries, e.N)
	}
	if retries[3] != 0 || retries[4] != 2 || !slices.IsSorted(retries) {
		a.t.Errorf("the runs had the retries %v", retries)
	}
}

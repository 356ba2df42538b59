//go:build e2e

package real

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// counterBackend adds 1 for each POST, and streams the numbers at /events. It kills itself "before" or "after" a commit if the
// store's directory has a file of that name.
type counterBackend struct{ Tunnel, Secret, Dir string }

type crashingDir struct{ store.Dir }

func (d crashingDir) Create(ctx context.Context, folder, name string, data []byte) error {
	crashAt := func(point string) {
		if os.Remove(filepath.Join(string(d.Dir), point)) == nil {
			syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	}
	crashAt("before")
	defer crashAt("after")
	return d.Dir.Create(ctx, folder, name, data)
}

// counter is a room's content. Streams read it outside the room's order.
type counter struct {
	mu      sync.Mutex
	count   int
	changed chan struct{}
}

func (c *counter) add(n int) (count int, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count += n; n > 0 {
		close(c.changed)
		c.changed = make(chan struct{})
	}
	return c.count, c.changed
}

func (c *counter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	fmt.Fprint(w, "retry: 50\n\n")
	for sent, _ := strconv.Atoi(r.Header.Get("Last-Event-ID")); r.Context().Err() == nil; {
		count, changed := c.add(0)
		for ; sent < count; sent++ {
			fmt.Fprintf(w, "id: %d\ndata: %[1]d\n\n", sent+1)
		}
		http.NewResponseController(w).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
		}
	}
}

func (b *counterBackend) Run() error {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{b.Tunnel}, Plain: true, Secret: sdk.Secret(b.Secret), Store: crashingDir{store.Dir(b.Dir)},
		OnAttached: func(string) { harness.Emit(harness.Event{}) },
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			count, _ := strconv.Atoi(string(r.Saved()))
			r.Data = &counter{count: count, changed: make(chan struct{})}
			return nil
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			c := r.Data.(*counter)
			if req.URL.Path == "/events" {
				sdk.Detach(req, c)
				return
			} else if req.Method == http.MethodPost {
				c.add(1)
			}
			fmt.Fprint(w, c.count)
		},
		Save: func(r *sdk.Room) ([]byte, error) { return fmt.Append(nil, r.Data.(*counter).count), nil },
	})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

// counters is an app whose backends alternate between the two SDKs, and share a store.
type counters struct {
	nodes      harness.Cluster
	app        harness.App
	dir, token string
	started    int
}

func newCounters(t *testing.T, nodes harness.Cluster) *counters {
	return &counters{nodes: nodes, app: harness.NewApp("counter"), dir: t.TempDir()}
}

func (c *counters) startBackend(t *testing.T) (p *harness.Process) {
	c.started++
	tunnel, attached := c.nodes[c.started%len(c.nodes)].Tunnel, new(eventlog.Log[bool])
	if c.started%2 == 0 {
		p = harness.StartRole(t, nil, "go-backend", &counterBackend{tunnel, c.app.Secret, c.dir}, func(harness.Event) { attached.Add(true) })
	} else {
		cmd := exec.Command("node", "counter_backend.mjs", tunnel, c.app.Secret, c.dir)
		p = harness.Start(t, "js-backend", cmd, func(line string) {
			if line == "{}" {
				attached.Add(true)
			}
		})
	}
	harness.WaitNext(t, "the backend to attach", attached)
	if c.token == "" {
		c.token = c.app.IssueToken(t, c.nodes[0], "ann")
	}
	return p
}

func (c *counters) post(n int, key string) (status int, body string) {
	node, header := c.nodes[n%len(c.nodes)], http.Header{"Authorization": {"Bearer " + c.token}}
	if key != "" {
		header.Set("Idempotency-Key", key)
	}
	return node.Do(http.MethodPost, "http://"+node.Client+"/room/5/add", header, "")
}

// Rule 33.1: 1,000 keyed increments count once while Go and JavaScript backends are killed before and after their commits.
func TestRequestsToAStoredRoom(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	needPackages(t)
	nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
	nodes.WaitHealthy()
	t.Run("keyed increments count once while backends are killed", func(t *testing.T) {
		t.Parallel()
		newCounters(t, nodes).incrementDuringKills(t)
	})
	t.Run("an EventSource sees every event across moves", func(t *testing.T) {
		t.Parallel()
		newCounters(t, nodes).streamDuringMoves(t)
	})
}

func (c *counters) incrementDuringKills(t *testing.T) {
	const total, senders = 1000, 10
	backend := c.startBackend(t)
	var answers sync.Map
	var next atomic.Int32
	send := func(upTo int32) *sync.WaitGroup {
		var wg sync.WaitGroup
		for range senders {
			wg.Go(func() {
				for n := next.Add(1); n <= upTo; n = next.Add(1) {
					for try := int(n); ; try++ {
						status, body := c.post(try, fmt.Sprint("key-", n))
						if status == http.StatusOK {
							if other, taken := answers.LoadOrStore(body, n); taken {
								t.Errorf("the requests %d and %d both got the answer %q", n, other, body)
							}
							break
						} else if status < http.StatusBadGateway || try > int(n)+100 {
							t.Errorf("request %d: %d %s", n, status, body)
							return
						}
						time.Sleep(20 * time.Millisecond) // the caller's backoff
					}
				}
			})
		}
		return &wg
	}
	for i, point := range []string{"after", "after", "before", "before"} { // each point in each SDK
		upTo := int32(i+1) * total / 5
		send(upTo - 50).Wait()
		next.Store(upTo - 50)
		harness.Check(t, os.WriteFile(filepath.Join(c.dir, point), nil, 0o600))
		sending := send(upTo)
		if backend.Wait() == nil {
			t.Fatal("the backend was not killed")
		}
		backend = c.startBackend(t)
		sending.Wait()
		next.Store(upTo)
	}
	send(total).Wait()
	next.Store(0)
	answers.Clear()
	send(total / 10).Wait() // old keys, at another backend
	backend.Kill()
	_, state, err := store.Open(t.Context(), store.Dir(c.dir), 5, wire.Epoch(math.MaxUint64))
	if err != nil || string(state.Content) != strconv.Itoa(total) {
		t.Errorf("the store has the count %q (%v), want %d", state.Content, err, total)
	}
}

func (c *counters) streamDuringMoves(t *testing.T) {
	c.startBackend(t)
	c.startBackend(t)
	var lines eventlog.Log[string]
	cmd := exec.Command("node", "--no-warnings", "counter_events.mjs", "http://"+c.nodes[0].Client+"/room/5/events?token="+c.token)
	_, err := cmd.StdinPipe()
	harness.Check(t, err)
	harness.Start(t, "event-source", cmd, lines.Add)
	sent, seen, connections := 0, 0, 0
	stop := harness.RunEvery(t, 5*time.Millisecond, func(n int) {
		if status, body := c.post(n, ""); status != http.StatusOK {
			t.Errorf("a request without a key failed during a move: %d %s", status, body)
		}
		sent = n
	})
	readUntil := func(done func() bool) {
		for !done() {
			if line := harness.WaitNext(t, "an event", &lines); line == "open" {
				connections++
			} else if seen++; line != strconv.Itoa(seen) {
				t.Fatalf("got event %s, want %d", line, seen)
			}
		}
	}
	for moves := range 3 {
		before := seen
		readUntil(func() bool { return connections > moves && seen > before+20 })
		if out, err := c.nodes[0].CLI("rooms", "move", "5", "--app", c.app.ID, "--admin", c.nodes[0].Admin); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	stop()
	readUntil(func() bool { return seen == sent && connections > 3 })
}

//go:build e2e

package node

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// logBackend appends each message to its room's content.
type logBackend struct{ Tunnel, Secret, Dir string }

// crashingDir asks the test to kill the process when it finds a file that names a point of a commit.
type crashingDir struct{ store.Dir }

func (d crashingDir) Create(ctx context.Context, folder, name string, data []byte) error {
	crashAt := func(point string) {
		if err := os.Remove(filepath.Join(string(d.Dir), point)); err != nil {
			return
		}
		harness.Emit(harness.Event{Op: "kill"})
		if point != "anywhere" {
			select {} // until the kill
		}
	}
	crashAt("anywhere")
	crashAt("before")
	defer crashAt("after")
	return d.Dir.Create(ctx, folder, name, data)
}

func (b *logBackend) Run() error {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{b.Tunnel}, Plain: true, Secret: sdk.Secret(b.Secret), Store: crashingDir{store.Dir(b.Dir)},
		OnAttached: func(string) { harness.Emit(harness.Event{Op: "attached"}) },
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error { r.Data = r.Saved(); return nil },
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			r.Data = fmt.Appendf(r.Data.([]byte), "%s %s\n", from.User(), data)
		},
		Save: func(r *sdk.Room) ([]byte, error) { return r.Data.([]byte), nil },
	})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

// Rule 25.1: Every acknowledged message of an SDK client is in the stored content once and in order, even if backends crash.
// The node still drops and reports a message that has [crashed its backends](docs/reference/crash-loops.md).
func TestKilledBackendsStoreEveryMessageOnce(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	c, a, dir := harness.NewServe(t).Start(), harness.NewApp("store"), t.TempDir()
	var events eventlog.Log[harness.Event]
	start := func(i int) *harness.Process {
		p := harness.StartRole(t, nil, fmt.Sprint("backend-", i), &logBackend{c.Tunnel, a.Secret, dir}, events.Add)
		harness.WaitNext(t, "the backend to attach", &events)
		return p
	}
	backend := start(0)
	clients, senders := make([]*harness.Client, 4), make([]sender, 4)
	for i := range clients {
		clients[i] = a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + c.Client}, Room: "5", Token: a.IssueToken(t, c, userName(i))})
		senders[i].stop = harness.RunEvery(t, 10*time.Millisecond, func(int) {
			if clients[i].Send(fmt.Append(nil, senders[i].sent.Load()+1)) == nil {
				senders[i].sent.Add(1)
			}
		})
		harness.WaitNext(t, "the client to connect", &clients[i].Connects)
	}
	for i, point := range []string{"after", "before", "anywhere", "after"} {
		// The node drops a message that three crashes have interrupted. The first round waits for the room to move, and the second
		// for all messages that were sent until then.
		for _, client := range slices.Concat(clients, clients) {
			harness.Check(t, client.Flush(harness.Context(t)))
		}
		harness.Check(t, os.WriteFile(filepath.Join(dir, point), nil, 0o600))
		harness.WaitNext(t, "the backend to commit", &events)
		backend.Kill()
		backend = start(i + 1)
	}
	for i, client := range clients {
		senders[i].stop()
		harness.Check(t, client.Flush(harness.Context(t)))
	}
	backend.Kill()
	_, state, err := store.Open(t.Context(), store.Dir(dir), 5, wire.Epoch(math.MaxUint64))
	harness.Check(t, err)
	stored := map[string][]int{}
	for line := range strings.Lines(string(state.Content)) {
		user, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		n, _ := strconv.Atoi(number)
		stored[user] = append(stored[user], n)
	}
	for i := range senders {
		checkSequence(t, userName(i), stored[userName(i)], 1, int(senders[i].sent.Load()))
	}
	t.Logf("each client sent about %d messages", senders[0].sent.Load())
}

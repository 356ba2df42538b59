//go:build e2e

package real

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// graceBackend answers each message with its name and the room's count of messages.
type graceBackend struct {
	Tunnel, Secret, Dir, Name string
	Grace                     time.Duration
}

func (b *graceBackend) Run() error {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{b.Tunnel}, Plain: true, Secret: sdk.Secret(b.Secret), BackendName: b.Name, Store: store.Dir(b.Dir),
		Grace: b.Grace, OnAttached: func(string) { harness.Emit(harness.Event{}) },
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data, _ = strconv.Atoi(string(r.Saved()))
			return nil
		},
		Message: func(r *sdk.Room, from *sdk.Session, _ []byte) {
			r.Data = r.Data.(int) + 1
			_ = from.Send(fmt.Appendf(nil, "%s %d", b.Name, r.Data))
		},
		Save: func(r *sdk.Room) ([]byte, error) { return fmt.Append(nil, r.Data), nil },
	})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

func (b graceBackend) start(t *testing.T, language, name string) (p *harness.Process) {
	attached := new(eventlog.Log[bool])
	if b.Name = name; language == "go" {
		p = harness.StartRole(t, nil, name, &b, func(harness.Event) { attached.Add(true) })
	} else {
		grace := fmt.Sprint(b.Grace.Milliseconds())
		p = harness.Start(t, name, exec.Command("node", "grace_backend.mjs", b.Tunnel, b.Secret, b.Dir, name, grace), func(line string) {
			if line == "{}" {
				attached.Add(true)
			}
		})
	}
	harness.WaitNext(t, "the backend to attach", attached)
	return p
}

// The node's own grace period is longer than the test, so only the backend's can move the room. The proxy hides the exit from the node.
//
// Proves rule 20.2.
func TestShortGraceMovesARoomAfterAKillButNotAfterAPause(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	testenv.NeedTools(t, "node")
	node := harness.NewDev(t, "--grace=1h").Start()
	for _, language := range []string{"go", "js"} {
		t.Run(language, func(t *testing.T) {
			app := harness.NewApp("grace-" + language)
			backends := graceBackend{Tunnel: faultnet.StartTCPProxy(t, node.Tunnel).Addr, Secret: app.Secret, Dir: t.TempDir(), Grace: tunnel.MinGrace}
			first := backends.start(t, language, "first")
			ann := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "arena", Token: app.IssueToken(t, node, "ann")})
			ann.SendText(t, "shot")
			ann.Expect(t, "first 1")
			backends.start(t, language, "spare")

			first.Signal(syscall.SIGSTOP)
			ann.SendText(t, "shot")
			time.Sleep(900 * time.Millisecond) // the length of the pause, just below the second that must move no room
			first.Signal(syscall.SIGCONT)
			ann.Expect(t, "first 2")

			first.Kill()
			ann.SendText(t, "shot")
			for reply := ""; reply != "spare 3"; { // the spare first handles the messages that had no commit
				if reply = harness.WaitNext(t, "the spare's reply", &ann.Messages); !strings.HasPrefix(reply, "spare ") {
					t.Fatalf("received %q", reply)
				}
			}
			if strings.Contains(node.Log(), exitLogLine) {
				t.Error("the node has watched a process behind a proxy")
			}
		})
	}
}

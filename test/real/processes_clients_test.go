//go:build e2e

package real

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const godotProject = "testdata/godot"

// world is the state of one server process, which sends it to all its clients whenever a player enters.
type world struct {
	PID     int
	Players []string
}

// player is a client of one room. It never reconnects.
type player struct {
	name, room, token string
	node              *harness.Node
	worlds            eventlog.Log[world]
}

func (p *player) url(scheme, path string) string {
	return scheme + "://" + p.node.Client + "/room/" + p.room + path + "?token=" + p.token
}

// record ignores all output but worlds.
func (p *player) record(output string) {
	var w world
	if json.Unmarshal([]byte(output), &w) == nil {
		p.worlds.Add(w)
	}
}

// enterGodot runs the engine with its own WebSocket client.
func enterGodot(t *testing.T, p *player) {
	cmd := exec.Command("godot3-server", "--path", godotProject, "-s", "client.gd")
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "URL="+p.url("ws", ""), "PLAYER="+p.name)
	client := harness.Start(t, p.name, cmd, p.record)
	harness.Go(t, func(ctx context.Context) {
		if chans.Wait(ctx, client.Done()) {
			p.worlds.Close(errors.New("the client has exited"))
		}
	})
}

// enterKernel is the Python code that adds a player to a kernel's variables. The kernel's parent is the server.
const enterKernel = `
import json, os
players = globals().get("players", []) + [%q]
print(json.dumps({"pid": os.getppid(), "players": players}))
`

// enterJupyter runs code in the room's kernel, whose output reaches all its clients.
func enterJupyter(t *testing.T, p *player) {
	conn, buffered, _, err := ws.Dial(harness.Context(t), p.url("ws", "/api/kernels/"+findOrStartKernel(t, p)+"/channels"))
	harness.Check(t, err)
	stream := struct {
		io.Reader
		io.Writer
	}{conn, conn}
	if buffered != nil {
		stream.Reader = buffered
	}
	type object = map[string]any
	request, err := json.Marshal(object{
		"channel":       "shell",
		"header":        object{"msg_id": rand.Text(), "msg_type": "execute_request", "session": p.name, "version": "5.3"},
		"parent_header": object{},
		"metadata":      object{},
		"content":       object{"code": fmt.Sprintf(enterKernel, p.name), "silent": false},
	})
	harness.Check(t, err)
	harness.Check(t, wsutil.WriteClientText(conn, request))
	harness.Go(t, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { conn.Close() })
		p.worlds.Close(readKernelOutput(stream, p.record))
	})
}

func readKernelOutput(stream io.ReadWriter, onOutput func(string)) error {
	for {
		data, err := wsutil.ReadServerText(stream)
		if err != nil {
			return err
		}
		var message struct{ Content struct{ Text string } }
		if err := json.Unmarshal(data, &message); err != nil {
			return err
		}
		onOutput(message.Content.Text)
	}
}

// findOrStartKernel returns the ID of the only kernel that the room's server lists.
func findOrStartKernel(t *testing.T, p *player) string {
	t.Helper()
	call := func(method string, result any) {
		t.Helper()
		status, body := p.node.Do(method, p.url("http", "/api/kernels"), nil, "")
		if status/100 != 2 {
			t.Fatalf("%s of the kernels of %s: status %d: %s", method, p.room, status, body)
		}
		harness.Check(t, json.Unmarshal([]byte(body), result))
	}
	var kernels []struct{ ID string }
	call(http.MethodGet, &kernels)
	if len(kernels) > 1 {
		t.Fatalf("room %s has the kernels %v, want at most one", p.room, kernels)
	}
	if len(kernels) == 1 {
		return kernels[0].ID
	}
	var started struct{ ID string }
	call(http.MethodPost, &started)
	return started.ID
}

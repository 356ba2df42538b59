//go:build e2e

package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// program is a running Node.js script from test/compat/node. It reads commands and prints events as JSON lines.
type program struct {
	*harness.Process
	log  eventlog.Log[event]
	next int // index in log at which await resumes
}

// event is one line of a program's output. The Event field determines which other fields are set.
type event struct {
	Event string

	Room, User, Hex string // the arguments of a backend's callback
	Users           []string
	Text            string // a line that the SDK logged

	Did, Error string // name of the completed command, and its error if it failed

	Token   string
	Claims  map[string]any
	Path    string
	Status  int
	StateID string
	Code    int
	Reason  string
	Lobbies []map[string]any
	Details map[string]any
}

func startScript(t *testing.T, script string, env ...string) *program {
	t.Helper()
	if _, err := os.Stat("node/node_modules"); err != nil {
		testenv.SkipOrFail(t, "the npm packages are not installed; run `make npm`")
	}
	cmd := exec.Command("node", script)
	cmd.Dir, cmd.Env = "node", append(os.Environ(), env...)
	p := new(program)
	p.Process = harness.Start(t, script, cmd, func(line string) {
		var e event
		if json.Unmarshal([]byte(line), &e) == nil {
			p.log.Add(e)
		}
	})
	return p
}

// await waits for the next matching event, skipping events that do not match.
func (p *program) await(t *testing.T, what string, match func(event) bool) (e event) {
	t.Helper()
	e, p.next = p.awaitFrom(t, p.next, what, match)
	return e
}

func (p *program) awaitFrom(t *testing.T, from int, what string, match func(event) bool) (event, int) {
	t.Helper()
	e, next, err := p.log.Wait(harness.Context(t), from, match)
	if err != nil {
		t.Fatalf("wait for %s: %v; last events: %v", what, err, p.log.All()[max(0, next-20):])
	}
	return e, next
}

func (p *program) events(kind string) []event { return p.log.Filter(isEvent(kind)) }

func (p *program) runCommand(t *testing.T, command map[string]any) event {
	t.Helper()
	from := len(p.log.All())
	harness.Check(t, json.NewEncoder(p.Stdin).Encode(command))
	e, _ := p.awaitFrom(t, from, fmt.Sprint(command["do"]), func(e event) bool { return e.Did == command["do"] })
	if e.Event == "failed" {
		t.Fatalf("%v: %s", command["do"], e.Error)
	}
	return e
}

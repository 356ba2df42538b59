package scripts

import (
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/test/jsbubble"
)

var backendProgram = flag.String("backend", "testdata/backend.mjs", "path of the JavaScript backend, for a mutated copy")

// jsOrder is a message to testdata/backend.mjs. It starts a backend, answers a call, or else shuts the backend down.
type jsOrder struct {
	Backend string // the address of its node, which no other backend of the scenario has
	Setup   *setup `json:",omitempty"`
	Reply   *reply `json:",omitempty"`
}

// jsCall is a message from testdata/backend.mjs.
type jsCall struct {
	Backend string
	call
}

// jsLauncher returns the launcher of one scenario's JavaScript backends.
func jsLauncher(process *jsbubble.Process) launcher {
	var link *jsbubble.Link
	var askers sync.Map // by backend

	answer := func(c jsCall) {
		ask, _ := askers.Load(c.Backend)
		r := ask.(asker)(c.call)
		r.ID = c.ID
		link.Send(jsOrder{Backend: c.Backend, Reply: &r})
	}

	return func(t *testing.T, host fakenet.Host, node string, with setup, ask asker) (shutDown, stop func()) {
		if link == nil {
			link = jsbubble.Join(t, process, jsbubble.Config[jsCall]{Host: host, Receive: func(c jsCall) { go answer(c) }})
		}
		askers.Store(node, ask)
		link.Send(jsOrder{Backend: node, Setup: &with})

		shutDown = func() { link.Send(jsOrder{Backend: node}) }
		return shutDown, func() {
			shutDown()
			time.Sleep(time.Millisecond) // the clock moves only after the calls that have begun
		}
	}
}

// Package jsbubble runs a Node program with JavaScript backends on the clock and the network of a synctest bubble. The program imports
// bubble.mjs from this folder before the SDK, and calls its function run.
//
// The two sides take turns. The process gets the time and what has happened, runs until it is idle, and answers with what it has done and
// the time of its next timer. The bubble's clock stands still meanwhile, because a goroutine that reads a pipe is not durably blocked.
//
// Only timers, clocks and plain connections to nodes are replaced. A turn does not wait for files, other sockets or Node's thread pool,
// and the program must leave its standard output alone. A [Link] owns its goroutines, which end with its test.
package jsbubble

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Process is a Node process. It can serve many bubbles, but only one at a time.
type Process struct {
	in  *json.Encoder
	out *json.Decoder
}

// event passes in either direction.
type event struct {
	// Type is "message", or else "dial", "open", "data" or "close" for a connection.
	Type    string
	ID      int             // of the connection
	Text    string          `json:",omitempty"` // the address of a dial, or the reason of a close
	Data    []byte          `json:",omitempty"`
	Message json.RawMessage `json:",omitempty"`
}

// turn has the present time on its way to the process, and that of the next timer on its way back, in Unix milliseconds.
type turn struct {
	Time   int64
	Grain  int64 `json:",omitempty"` // set in the first turn of a bubble
	Events []event
}

// Start runs a program until the test ends.
func Start(t testing.TB, program string) *Process {
	cmd := exec.Command("node", program)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	testenv.Check(t, err)
	stdout, err := cmd.StdoutPipe()
	testenv.Check(t, err)

	testenv.Check(t, cmd.Start())
	t.Cleanup(func() {
		stdin.Close()
		testenv.Check(t, cmd.Wait())
	})
	return &Process{in: json.NewEncoder(stdin), out: json.NewDecoder(stdout)}
}

// exchange panics if the process has ended, because a test that waits for it in fake time might never end.
func (p *Process) exchange(t testing.TB, question turn) (answer turn) {
	err := p.in.Encode(question)
	if err == nil {
		err = p.out.Decode(&answer)
	}
	if err != nil {
		panic(fmt.Sprintf("%s: the Node process has ended, or has written to its standard output: %v", t.Name(), err))
	}
	return answer
}

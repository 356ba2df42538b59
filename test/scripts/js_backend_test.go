package scripts

import (
	"encoding/json"
	"flag"
	"net"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

var backendProgram = flag.String("backend", "testdata/backend.mjs", "path of the JavaScript backend, for a mutated copy")

// startNodeProcess returns the launcher of JavaScript backends, which all share one process.
func startNodeProcess(t *testing.T) launcher {
	cmd := exec.Command("node", *backendProgram)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	testenv.Check(t, err)
	testenv.Check(t, cmd.Start())
	t.Cleanup(func() {
		stdin.Close()
		testenv.Check(t, cmd.Wait())
	})
	return func(t *testing.T, node string, with setup, ask asker) (shutDown, stop func()) {
		control := testnet.Listen(t)
		defer control.Close()
		config := map[string]any{"Control": control.Addr().(*net.TCPAddr).Port, "Node": node, "Setup": with}
		testenv.Check(t, json.NewEncoder(stdin).Encode(config))
		conn := accept(t, control)
		var calls sync.WaitGroup
		calls.Go(func() { serveCalls(conn, ask, &calls) })
		shutDown = func() { testenv.Check(t, json.NewEncoder(conn).Encode(reply{Text: "shut down"})) }
		return shutDown, func() {
			conn.Close()
			calls.Wait()
		}
	}
}

func serveCalls(conn net.Conn, ask asker, calls *sync.WaitGroup) {
	for in := json.NewDecoder(conn); ; {
		var c call
		if in.Decode(&c) != nil {
			return
		}
		calls.Go(func() {
			r := ask(c)
			r.ID = c.ID
			_ = json.NewEncoder(conn).Encode(r) // fails once the backend is stopped
		})
	}
}

package harness

import (
	"os"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/test/faultnet"
)

// Simulator runs the nodes and roles of one test as goroutines in fake time. Package bubble has the only one, and is kept apart so
// that other suites need not link the node.
type Simulator interface {
	NewRunner(*Node) Runner
	StartRole(host *faultnet.Host, role PortableRole, log *os.File, onEvent func(Event)) Program
}

// Runner runs the commands of trunkline for one node, without the binary.
type Runner interface {
	// Start runs `serve` or `dev`, and closes log when the node has ended.
	Start(args []string, log *os.File) Program
	// CLI runs any other command, and returns its output.
	CLI(args []string) ([]byte, error)
}

// simulators has the Simulator of each test that runs in fake time.
var simulators sync.Map

// Simulate makes this package start all nodes and roles of a test with s.
func Simulate(t testing.TB, s Simulator) {
	simulators.Store(t, s)
	t.Cleanup(func() { simulators.Delete(t) })
}

// InFakeTime reports whether a test has a Simulator.
func InFakeTime(t testing.TB) bool { return simulatorOf(t) != nil }

func simulatorOf(t testing.TB) Simulator {
	value, _ := simulators.Load(t)
	s, _ := value.(Simulator)
	return s
}

// Runner returns what takes the place of the node's binary, or nil in real time.
func (n *Node) Runner() Runner {
	if s := simulatorOf(n.t); s != nil && n.runner == nil {
		n.runner = s.NewRunner(n)
	}
	return n.runner
}

package bubble

import (
	"encoding/json"
	"os"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

const (
	// lastTimeouts outlasts the timers that goroutines of a killed program may still wait for.
	lastTimeouts = 2 * time.Minute
	// loopbackDelay keeps a loop of retries from stopping the clock.
	loopbackDelay = 50 * time.Microsecond
)

// simulator starts the programs of one test. It implements harness.Simulator.
type simulator struct {
	t        *testing.T
	loopback *memnet.Host // has the test itself, and the roles without a host
	dir      string       // has the disks of the nodes
	programs sync.WaitGroup
}

// Test runs test in fake time. The package's TestMain must call harness.Main.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if harness.WorkDir == "" {
		t.Fatal("TestMain must call harness.Main; if the package has it under the tag e2e, give this file the tag too")
	}
	var id string
	defer func() { checkLeftovers(t, id, recover()) }()
	memnet.Test(t, func(t *testing.T) {
		id = ownBubble()
		s := &simulator{t: t, loopback: memnet.HostOf(t).(*memnet.Host), dir: harness.MemoryDir(t)}
		s.loopback.Network().SetAll(memnet.Path{Delay: loopbackDelay})
		harness.Simulate(t, s)
		t.Cleanup(s.finish)
		test(t)
	})
}

func (s *simulator) finish() {
	s.programs.Wait()
	time.Sleep(lastTimeouts) // synctest rejects a goroutine that outlives the test
	if s.t.Failed() {
		s.t.Log("INVARIANT: this test runs in fake time, so it gets no second try")
	}
}

// StartRole gives the role a copy of its exported fields, as a process gets.
func (s *simulator) StartRole(host *faultnet.Host, role harness.PortableRole, log *os.File, onEvent func(harness.Event)) harness.Program {
	fields, err := json.Marshal(role)
	harness.Check(s.t, err)
	own := reflect.New(reflect.TypeOf(role).Elem()).Interface().(harness.PortableRole)
	harness.Check(s.t, json.Unmarshal(fields, own))

	machine := s.loopback
	if host != nil {
		machine = host.Memory
	}
	p := newProgram(machine, log)
	p.onEvent = onEvent
	s.run(p, func() error { return own.RunOn(p) })
	return p
}

// run returns when main has had the time to handle signals.
func (s *simulator) run(p *program, main func() error) {
	s.programs.Go(func() { p.finish(main()) })
	settle()
}

// settle returns when all other goroutines of the bubble are blocked. Unlike synctest.Wait, several goroutines may call it at once.
func settle() {
	time.Sleep(time.Nanosecond) // the clock advances only then
}

//go:build e2e

package cluster

import (
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// A driver has what differs between a scenario with processes and in fake time, beyond what package harness hides.
type driver interface {
	newNetwork(seed uint64, hosts []string) *faultnet.Network
	// injectSyncFault returns a function that reports whether a sync has met the fault, and one that ends the fault.
	injectSyncFault(*harness.Node, syncFault) (hasEffect func() bool, repair func())
	resources(harness.Cluster) resources
}

// syncFault has one of its fields set.
type syncFault struct {
	delay time.Duration // of each sync
	fails bool          // the next sync returns EIO
}

// processes is the driver with real time, sockets and disks.
type processes struct{ t *testing.T }

func (p processes) newNetwork(seed uint64, hosts []string) *faultnet.Network {
	return faultnet.New(p.t, seed, hosts...)
}

// injectSyncFault makes strace change the result or the duration of the system call.
func (p processes) injectSyncFault(n *harness.Node, fault syncFault) (hasEffect func() bool, repair func()) {
	testenv.NeedTools(p.t, "strace")
	const calls = "fsync,fdatasync"
	injection := fmt.Sprintf("delay_enter=%dms", fault.delay.Milliseconds())
	if fault.fails {
		injection = "error=EIO:when=1"
	}
	cmd := exec.Command("strace", "-f", "-p", fmt.Sprint(n.PID()), "-e", "signal=none", "-e", "trace="+calls, "-e", "inject="+calls+":"+injection)
	tracer := harness.Start(p.t, "strace", cmd, nil)
	return func() bool { return strings.Contains(tracer.Log(), "sync(") }, func() { tracer.Kill() }
}

func (p processes) resources(nodes harness.Cluster) (sum resources) {
	for _, n := range nodes {
		sum.goroutines += int(n.Metric("go_goroutines"))
		sum.files += int(n.Metric("process_open_fds"))
		status, dump := n.Do(http.MethodGet, "http://"+n.Admin+"/debug/pprof/goroutine?debug=2", nil, "")
		if status != http.StatusOK {
			p.t.Fatalf("list the goroutines of %s: status %d", n.Name, status)
		}
		sum.serving += countServing(strings.Split(dump, "\n\n"))
	}
	return sum
}

// fakeTime is the driver with goroutines in a bubble.
type fakeTime struct{}

func (fakeTime) newNetwork(seed uint64, hosts []string) *faultnet.Network {
	return faultnet.InMemory(seed, hosts...)
}

func (fakeTime) injectSyncFault(n *harness.Node, fault syncFault) (hasEffect func() bool, repair func()) {
	disk := bubble.Disk(n)
	disk.SetSyncDelay(fault.delay)
	if fault.fails {
		disk.FailSync(syscall.EIO)
	}
	before := disk.Syncs()
	return func() bool { return disk.Syncs() > before }, disk.Heal
}

// resources counts all goroutines of the bubble, so the backends and clients must have ended.
func (fakeTime) resources(nodes harness.Cluster) (sum resources) {
	for _, n := range nodes {
		sum.files += bubble.Sockets(n)
	}
	stacks := bubble.Stacks()
	sum.goroutines, sum.serving = len(stacks), countServing(stacks)
	return sum
}

var servingPackages = regexp.MustCompile(`trunkline/(tunnel|edge/(client|room|owner))\.`)

// countServing counts the goroutines of clients, rooms and tunnels.
func countServing(stacks []string) (count int) {
	for _, stack := range stacks {
		isListener := strings.Contains(stack, "net/http.(*Server).Serve(") // their number differs between the releases of F47
		if servingPackages.MatchString(stack) && !isListener {
			count++
		}
	}
	return count
}

//go:build e2e

package real

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var backendKinds = []string{"agent", "go", "js"}

// runCommand starts a command. wait checks that it succeeds.
func runCommand(t *testing.T, n *harness.Node, args ...string) (wait func()) {
	result := make(chan error, 1)
	go func() {
		out, err := n.CLI(append(args, "--admin", n.Admin)...)
		if err != nil {
			err = fmt.Errorf("%s: %w: %s", args[0], err, out)
		}
		result <- err
	}()
	return func() { harness.Check(t, <-result) }
}

// Rule 28.1: Open requests finish before a planned stop or move, within its stop time.
func TestRequestsFinishBeforeTheirRoomLeavesItsBackend(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node")
	nodes := harness.NewCluster(t, 2, harness.NewServe).Start()
	for _, c := range []struct {
		name  string
		kinds []string
		run   func(*slowSite)
	}{
		{"stop", backendKinds, stopWithSlowRequests},
		{"drain", backendKinds, drainWithSlowRequests},
		{"refused move", []string{"agent"}, moveWithoutDiscarding},
		{"release", []string{"go", "js"}, releaseWithSlowRequests},
		{"awaited release", []string{"go", "js"}, releaseWithWaitingRequest},
		{"time is over", backendKinds, stopWithTooSlowRequest},
		{"slow GET", []string{"agent"}, stopWithUnansweredGet},
		{"server stops listening", []string{"agent"}, stopListening},
		{"second signal", []string{"agent"}, stopTwice},
	} {
		for _, kind := range c.kinds {
			t.Run(c.name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				c.run(newSlowSite(t, kind, nodes[0], nodes[1]))
			})
		}
	}
}

func stopWithSlowRequests(s *slowSite) {
	old := s.attach("old", time.Hour)
	s.expect("the idle room", s.ask("POST", "idle/"), "old")
	finish := s.beginSlowRequests()
	s.attach("new", time.Hour)
	old.Terminate()
	harness.WaitFor(s.t, "the idle room to move", func() bool {
		got := s.ask("POST", "idle/")
		if got != "new" {
			s.expect("the idle room", got, "old")
		}
		return got == "new"
	})
	checkStillServed(s)
	finish()
	harness.Check(s.t, old.Wait())
	s.expect("a later request", s.ask("POST", "busy/"), "new")
}

// An agent has no handlers, so the refusal must not ask for one.
func moveWithoutDiscarding(s *slowSite) {
	s.attach("old", time.Hour)
	s.expect("the first request", s.ask("POST", "busy/"), "old")
	s.attach("new", time.Hour)
	out, err := s.entry.CLI("rooms", "move", "busy", "--app", s.app.ID, "--admin", s.entry.Admin)
	text := fmt.Sprint(string(out), err)
	if !strings.Contains(text, "an agent cannot save") || !strings.Contains(text, "--discard-state") {
		s.t.Errorf("got %s", text)
	}
}

// A drain, a rebalance and 'rooms move' all ask for the same move.
func drainWithSlowRequests(s *slowSite) {
	s.attach("old", time.Hour)
	finish := s.beginSlowRequests()
	s.attach("new", time.Hour)
	wait := runCommand(s.t, s.entry, "drain", fmt.Sprint(s.entry.Backends(s.app)["old"].ID), "--discard-state")
	checkStillServed(s)
	finish()
	wait()
	s.expect("a later request", s.ask("POST", "busy/"), "new")
}

func releaseWithSlowRequests(s *slowSite) {
	s.attach("old", time.Hour)
	finish := s.beginSlowRequests()
	s.expect("the release", s.ask("POST", "busy/release"), "old")
	time.Sleep(pastLastWait) // the release must wait this long for the requests
	finish()
	s.expect("a later request", s.ask("POST", "busy/"), "old")
}

func releaseWithWaitingRequest(s *slowSite) {
	s.attach("old", time.Hour)
	download := s.begin("GET", "busy/download")
	s.expect("the release", s.ask("POST", "busy/release"), "old")
	s.expect("a later request", s.ask("POST", "busy/"), "old")
	if got := <-download; !strings.Contains(got, "unexpected EOF") {
		s.t.Errorf("the download returned %.200q", got)
	}
}

func stopWithTooSlowRequest(s *slowSite) {
	old := s.attach("old", 300*time.Millisecond)
	download := s.begin("GET", "busy/download")
	old.Terminate()
	harness.Check(s.t, old.Wait())
	if got := <-download; !strings.Contains(got, "unexpected EOF") {
		s.t.Errorf("the download returned %.200q", got)
	}
}

func stopWithUnansweredGet(s *slowSite) {
	old := s.attach("old", time.Hour)
	get := s.begin("GET", "busy/slow")
	old.Terminate()
	s.attach("new", time.Hour)
	checkStillServed(s)
	close(s.proceed)
	s.expect("the GET", <-get, "old")
	harness.Check(s.t, old.Wait())
}

// stopListening does what Node's server.close() does.
func stopListening(s *slowSite) {
	s.attach("old", time.Hour)
	finish := s.beginSlowRequests()
	s.attach("new", time.Hour)
	s.servers[0].Config.SetKeepAlivesEnabled(false)
	harness.Check(s.t, s.servers[0].Listener.Close())
	refused := make(chan string, 1)
	go func() { refused <- s.ask("POST", "busy/") }()
	time.Sleep(pastLastWait) // the agent must keep its rooms this long for the requests
	finish()
	s.expect("a new request", <-refused, "new")
}

func stopTwice(s *slowSite) {
	old := s.attach("old", time.Hour)
	post := s.begin("POST", "busy/slow")
	old.Terminate()
	harness.WaitFor(s.t, "the stop to begin", func() bool { return s.owner.Backends(s.app)["old"].Health == "degraded" })
	harness.WaitFor(s.t, "a signal that is no duplicate to end the agent", func() bool {
		old.Terminate()
		return !old.Running()
	})
	if old.Wait() == nil {
		s.t.Error("the agent has cut a request off, and reports success")
	}
	<-post
}

// Proves rule 28.1.
func TestRequestsFinishBeforeTheirTunnelLeavesItsNode(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node")
	for name, start := range map[string]func(*testing.T, *harness.Node) (wait func()){
		"stop": func(t *testing.T, n *harness.Node) func() {
			n.Terminate()
			return func() { harness.Check(t, n.Wait()) }
		},
		"drain": func(t *testing.T, n *harness.Node) func() { return runCommand(t, n, "drain", n.Name) },
		"leave": func(t *testing.T, n *harness.Node) func() { return runCommand(t, n, "leave", "--yes") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := harness.NewCluster(t, 3, harness.NewServe, "--drain=10m").Start()
			nodes.WaitHealthy()
			var sites []*slowSite
			var finishes []func()
			for _, kind := range backendKinds {
				s := newSlowSite(t, kind, nodes[0], nodes[2])
				s.attach("old", time.Hour)
				sites = append(sites, s)
				finishes = append(finishes, s.beginSlowRequests())
			}
			wait := start(t, nodes[2])
			checkStillServed(sites...)
			for _, finish := range finishes {
				finish()
			}
			wait()
			for _, s := range sites {
				s.expect("a later request", s.ask("POST", "busy/"), "old")
			}
		})
	}
}

// Proves rule 28.1.
func TestLeavingNodeFinishesTheRequestsOfItsClients(t *testing.T) {
	t.Parallel()
	finishOnClientsNode(t, func(n *harness.Node) func() { return runCommand(t, n, "leave", "--yes") })
}

// Proves rule 28.1.
func TestStoppingNodeFinishesTheRequestsOfItsClients(t *testing.T) {
	t.Parallel()
	finishOnClientsNode(t, func(n *harness.Node) func() {
		n.Terminate()
		return func() { harness.Check(t, n.Wait()) }
	})
}

func finishOnClientsNode(t *testing.T, stop func(*harness.Node) (wait func())) {
	nodes := harness.NewCluster(t, 3, harness.NewServe, "--drain=10m").Start()
	nodes.WaitHealthy()
	s := newSlowSite(t, "agent", nodes[2], nodes[0])
	s.attach("old", time.Hour)
	post, checkUpload := s.begin("POST", "busy/slow"), s.beginUpload()
	wait := stop(s.entry)
	time.Sleep(pastLastWait) // the node must wait this long for the requests
	close(s.proceed)
	s.expect("the POST", <-post, "old")
	checkUpload()
	wait()
}

func TestForcedDrainWaitsForADownload(t *testing.T) {
	t.Parallel()
	nodes := harness.NewCluster(t, 3, harness.NewServe, "--drain=10m").Start()
	nodes.WaitHealthy()
	s := newSlowSite(t, "agent", nodes[1], nodes[0])
	s.attach("old", time.Hour)
	download := s.begin("GET", "busy/download")
	wait := runCommand(t, s.entry, "drain", s.entry.Name, "--force")
	time.Sleep(8 * time.Second) // exceeds the command's wait for other clients
	close(s.proceed)
	s.expect("the download", <-download, "old"+downloadEnd)
	wait()
}

//go:build e2e

package cluster

import (
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const (
	// blockingMessage stops a storedBackend inside its handler, as a long computation stops a JavaScript backend.
	blockingMessage = "block"
	// blockTime exceeds the silence of a backend plus its grace period.
	blockTime = 6 * time.Second
)

func pauseOnlyBackend(r *rig) {
	only := []string{scriptBackend, "b1"}[r.run%2]
	for _, name := range backendNames {
		if name != only {
			r.affectBackend(name)
			r.backends[name].Stop() // a crash would turn on tracing, which costs a write for each message of the backlog
			defer r.killBackend(name)()
		}
	}
	r.nodes.WaitAll("one backend", func(n *harness.Node) bool { return len(n.Backends(r.app)) == 1 })
	r.endPreparation()
	waitDetached, resume := r.expectEvent("detached"), r.pauseBackend(only)
	time.Sleep(blockTime) // the least length of the pause, also in a short run
	r.keepFault(30 * time.Second)
	resume()
	r.timed("answers after the pause", reconnectLimit, r.waitAnswers)
	if waitDetached(); r.mostMoves() > 0 {
		r.t.Errorf("a room has a new epoch after run %d", r.run)
	}
}

// sendBlockingMessage lets one message stop each backend that gets it. Its sender must reconnect during each stop.
func sendBlockingMessage(r *rig) {
	r.affectAll()
	host, stops, waitLost := r.net.Host("spare"), r.count("blocked"), r.expectEvent("sender lost its message")
	defer r.startSender(r.rooms[0]).Kill()
	epochs := func() int { return query(r, func(k *checker) int { return len(k.epochs[r.rooms[0]]) }) }
	var resumed []<-chan struct{}
	for i := range 4 {
		harness.WaitFor(r.t, "the message to block a backend", func() bool { return r.count("blocked") > stops+i })
		backend, done := r.backends[query(r, func(k *checker) string { return k.lastBlocked })], make(chan struct{})
		resumeAt, before := time.Now().Add(blockTime), epochs()
		waitDisconnected := r.expectEvent("sender disconnected")
		for _, n := range r.nodes {
			r.net.Reset(host, n.Host)
		}
		waitDisconnected()
		r.net.Heal()
		r.t.Logf("run %d: %s is stop %d", r.run, backend.role.Name, i+1)
		// A backend that resumed before its successor has fenced it would commit the message as handled.
		harness.WaitFor(r.t, "the room to leave "+backend.role.Name, func() bool { return epochs() > before })
		time.AfterFunc(time.Until(resumeAt), func() {
			defer close(done)
			backend.Signal(syscall.SIGCONT)
		})
		resumed = append(resumed, done)
	}
	waitLost()
	for _, done := range resumed {
		<-done
	}
	r.waitAnswers()
	if stops = r.count("blocked") - stops; stops != 4 {
		r.t.Errorf("the message has stopped %d backends, want 4", stops)
	}
}

func (r *rig) startSender(room string) *harness.Process {
	sender := &blockingSender{App: r.app.ID, Secret: r.app.Secret, Room: room}
	for _, n := range r.nodes {
		sender.Addrs = append(sender.Addrs, "tcp://"+n.IP+":7148")
	}
	return harness.StartRole(r.t, r.net.Host("spare"), "sender", sender, r.record)
}

// blockingSender is a process with one SDK client, which sends blockingMessage once.
type blockingSender struct {
	App, Secret, Room string
	Addrs             []string
}

func (s *blockingSender) Run() error { return s.RunOn(harness.ThisProcess) }

func (s *blockingSender) RunOn(sys harness.System) error {
	token, err := sdk.IssueToken(sdk.Secret(s.Secret), sdk.UserToken{User: "sender", Lifetime: time.Hour})
	if err != nil {
		return err
	}
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: s.Addrs, App: s.App, Room: s.Room, Token: token, OnMessage: func([]byte) {}, Dial: sys.Dial, Log: sys.Log(),
		OnDisconnected: func(error) { sys.Emit(event{Op: "sender disconnected"}) },
		OnGap: func(gap sdk.Gap) {
			if gap.Lost > 0 {
				sys.Emit(event{Op: "sender lost its message"})
			}
		},
	})
	if err != nil {
		return err
	}
	if err := client.Send([]byte(blockingMessage)); err != nil {
		return err
	}
	return client.Run(sys.Context())
}

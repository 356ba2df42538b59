package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

// This file runs one process of a match, from its start to its end.

// runProcess returns when one process and its descendants have ended. The error is nil if it has listened and exited with 0.
func (m *match) runProcess(output *processOutput) (hasListened bool, err error) {
	reservation, err := reservePort(m.env.hostname) // a crashed process's port may be unusable for a minute
	if err != nil {
		return false, err
	}
	defer reservation.release()
	program, err := m.env.template.fill(m.room, reservation.port, m.data)
	if err != nil {
		return false, err
	}
	defer os.Remove(program.TempFile)
	m.log.Info("started a room's process", "port", reservation.port)
	tree, err := supervisor.Start(program, output)
	if err != nil {
		return false, err
	}
	defer context.AfterFunc(m.killed, func() { tree.Stop(0) })()
	hasListened = m.serve(tree, reservation.port)
	switch hasExited := chans.IsClosed(tree.Done()); {
	case m.ctx.Err() != nil:
		tree.Stop(m.env.cfg.StopTimeout)
		return hasListened, nil
	case hasExited && !hasListened && tree.Err() == nil:
		return false, errors.New("it exited with status 0 before it listened; it must stay in the foreground")
	case hasExited:
		return hasListened, tree.Err()
	}
	tree.Stop(0)
	if hasListened {
		return true, errHung
	}
	return false, fmt.Errorf("nothing listened on port %s of %s within %v; pass {port} or read PORT", reservation.port, m.env.hostname, m.env.cfg.StartTimeout)
}

// serve offers a process to the clients once it listens. It returns when the process exits, hangs or is late, or the match ends.
func (m *match) serve(tree *supervisor.Tree, port string) (hasListened bool) {
	began := time.Now()
	ctx, cancel := context.WithCancel(m.ctx)
	defer cancel()
	m.env.running.Go(func() {
		<-tree.Done()
		cancel()
	})
	text := withPort(m.env.serverURL, port)
	u, _ := parseServerURL(text) // newPerRoom has checked it with another port
	server := newUpstream(text, u, func(sdk.Health) {}, func(health sdk.Health) {
		if health == sdk.Failed {
			cancel()
		}
	})
	server.hang.limit.fixed = m.env.hangWait
	listens := m.awaitListening(ctx, server)
	if !listens {
		return false
	}
	m.log.Info("a room's process listens", "after", time.Since(began).Round(time.Millisecond))
	m.env.failures.addStart()
	m.publish(server)
	server.watch(ctx)
	return true
}

// awaitListening counts as a use of the room, so that the idle time of a created room begins when its process is ready.
func (m *match) awaitListening(ctx context.Context, server *upstream) bool {
	m.use.begin()
	defer m.endUse()
	ctx, cancel := context.WithTimeout(ctx, m.env.cfg.StartTimeout)
	defer cancel()
	return awaitPort(ctx, server.health.probe)
}

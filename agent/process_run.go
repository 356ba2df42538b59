package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// processRun holds what belongs to one process of a match, from its start to its end: its process tree, port and files, and the
// goroutines that watch it. The fields are constant, or safe for concurrent use.
type processRun struct {
	match *match
	tree  *supervisor.Tree
	port  string
	files processFiles
	began time.Time

	ctx context.Context // ends when the process exits or is given up, or the match ends
	// giveUp cancels ctx with a cause. processRun.stop then kills the process if it still runs, and returns that cause. Only the first call
	// counts.
	giveUp  context.CancelCauseFunc
	watches sync.WaitGroup // goroutines that end with ctx
}

// errExited ends the context of a processRun whose process has ended by itself.
var errExited = errors.New("the process has exited")

// runProcess starts one process for the room on a free port, offers it to the clients once it is ready, and returns when it and its
// descendants have ended. The error is nil if it was ready and has exited with 0, or if the end of the match has stopped it.
func (m *match) runProcess(output *processOutput) (wasReady bool, err error) {
	reservation, err := reservePort(m.env.hostname) // a crashed process's port may be unusable for a minute
	if err != nil {
		return false, err
	}
	defer reservation.release()

	files, err := newProcessFiles(m.data)
	if err != nil {
		return false, fmt.Errorf("write the room's files: %w", err)
	}
	defer os.RemoveAll(files.dir)

	program, err := m.env.template.fill(m.room, reservation.port, files)
	if err != nil {
		return false, err
	}
	program.MemoryLimit = m.env.cfg.RoomMemory

	m.log.Info("started a room's process", "port", reservation.port)
	tree, err := supervisor.Start(program, output)
	if err != nil {
		return false, err
	}
	m.report.started(tree.PID())
	defer context.AfterFunc(m.killed, func() { tree.Stop(0) })()

	r := &processRun{match: m, tree: tree, port: reservation.port, files: files, began: time.Now()}
	r.ctx, r.giveUp = context.WithCancelCause(m.ctx)
	r.startWatches()
	wasReady = r.serve()
	r.watches.Wait()
	return wasReady, r.stop(wasReady)
}

func (r *processRun) startWatches() {
	r.watches.Go(func() {
		chans.Wait(r.ctx, r.tree.Done())
		r.giveUp(errExited)
	})
	r.watches.Go(r.watchBusyFile)
	r.watches.Go(func() { r.match.report.repeat(r.ctx, r.tree.Memory) })
}

// serve waits until the process is ready, reports that to the node, offers the process to the clients, and watches its health until
// r.ctx ends. If the process does not get ready, serve gives it up and returns false.
func (r *processRun) serve() (wasReady bool) {
	m := r.match
	server := r.newUpstream()
	if err := r.awaitReady(server); err != nil {
		r.giveUp(endedBy(wire.ProcessStartTimeout, err))
		return false
	}

	m.log.Info("a room's process listens", "after", time.Since(r.began).Round(time.Millisecond))
	m.noteStart(time.Since(r.began))
	m.report.ready()
	m.publish(server)
	server.watch(r.ctx)
	return true
}

func (r *processRun) newUpstream() *upstream {
	text := withPort(r.match.env.serverURL, r.port)
	u, _ := parseServerURL(text) // newPerRoom has checked it with another port
	server := newUpstream(text, u, func(sdk.Health) {}, func(health sdk.Health) {
		if health == sdk.Failed {
			r.giveUp(errHung)
		}
	})
	server.hang.limit.fixed = r.match.env.hangWait
	if cfg := r.match.env.cfg; cfg.ReadyPath == "" {
		server.warmUp = warmUp{deadline: r.began.Add(cfg.StartTimeout), log: r.match.log}
	}
	return server
}

// awaitReady waits until the process listens, and answers at the ready path if there is one. It returns an error after the match's start
// timeout. The wait counts as a use of the room, so that the idle time of a created room begins when its process is ready.
func (r *processRun) awaitReady(server *upstream) error {
	m := r.match
	m.use.begin()
	defer m.endUse()

	cfg := m.env.cfg
	ctx, cancel := context.WithTimeout(r.ctx, m.startTimeout)
	defer cancel()
	if !awaitPort(ctx, server.health.probe) {
		return fmt.Errorf("nothing listened on port %s of %s within %v; pass {port} or read PORT", r.port, m.env.hostname, m.startTimeout)
	}

	if cfg.ReadyPath == "" {
		return nil
	}
	if err := awaitReadyPath(ctx, server, cfg.ReadyPath, m.room.Name()); err != nil {
		return fmt.Errorf("it was not ready within %v: GET %s %w; check --ready-path, or raise --start-timeout", m.startTimeout, cfg.ReadyPath, err)
	}
	return nil
}

// watchBusyFile restarts the room's idle time whenever the process touches its busy file, and now and then logs that a process without
// clients keeps running. A touch is no lasting use of the room, so a busy process that crashes is restarted only if it has clients.
func (r *processRun) watchBusyFile() {
	m := r.match
	r.files.busy.watch(r.ctx, m.env.cfg.Idle, func() {
		if !m.use.hasUsers() {
			r.files.busy.notice.Do(func() { m.log.Info("a room's process has no clients but says that it is busy, so it keeps running") })
		}
		m.use.begin()
		m.endUse()
	})
}

// stop is called after r.ctx has ended. If the match is over, it gives the process StopTimeout to exit, and returns nil. If the process was
// given up, it kills it at once, and returns the cause. If the process has exited by itself, stop returns its failure. Status 0 is a
// failure only if the process never got ready.
func (r *processRun) stop(wasReady bool) error {
	cause := context.Cause(r.ctx)
	switch {
	case r.match.ctx.Err() != nil:
		r.tree.Stop(r.match.env.cfg.StopTimeout)
		if r.tree.Exit().IsOutOfMemory() {
			r.match.log.Error("a room's process was killed while it stopped", "err", r.tree.Err())
		}
		return nil
	case !errors.Is(cause, errExited):
		r.tree.Stop(0)
		return cause
	case !wasReady && r.tree.Err() == nil:
		return endedBy(wire.ProcessExited, errors.New("it exited with status 0 before it listened; it must stay in the foreground, "+
			"and needs --stdin-open if it reads its console"))
	}
	return r.tree.Err()
}

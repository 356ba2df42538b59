package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

type coldJoinCommand struct {
	commonFlags
	Startup []time.Duration `default:"0s,300ms" help:"Times that the program waits before it listens. Each has its own rows."`
}

func (c *coldJoinCommand) Run(ctx context.Context, out io.Writer) error {
	var rows []*row
	for _, startup := range c.Startup {
		program := roomProgram{startup: startup, starts: int(c.Conns)}
		rows = append(rows, &row{Name: fmt.Sprint("program alone, until it listens, startup ", startup), measure: program.measureAlone})
		rows = append(rows, c.nodeRows(fmt.Sprint("cold join, startup ", startup), program.measureJoins)...)
	}
	return c.run(ctx, out, rows)
}

// roomProgram holds the settings for measuring how fast a room's process starts: the time that the process, a roomServerCommand, waits
// before it listens, and the number of starts to measure.
type roomProgram struct {
	startup time.Duration
	starts  int
}

func (p roomProgram) args(port string) []string {
	return []string{"room-server", port, p.startup.String()}
}

func (p roomProgram) measureAlone(ctx context.Context, e *environment) (sample, error) {
	return p.timeEach(func(int) error {
		_, err := e.startChild(ctx, p.args("0"))
		return err
	})
}

// measureJoins starts an agent that runs one process for each room, and joins p.starts new rooms in sequence. It returns the median and
// the 99th percentile of the time from the client's dial until the room's process has accepted the WebSocket.
func (p roomProgram) measureJoins(ctx context.Context, e *environment, s *server) (sample, error) {
	self, err := os.Executable()
	if err != nil {
		return sample{}, err
	}
	args := []string{"--max-rooms", fmt.Sprint(p.starts + 1), "ws://127.0.0.1:{port}", "--", self}
	_, secret, err := e.startAgent(ctx, s, append(args, p.args("{port}")...)...)
	if err != nil {
		return sample{}, err
	}

	// Retry the join of a first room for up to setupTimeout, until the agent has attached. That join is not measured.
	if err := retry(ctx, setupTimeout, func() error { return joinOwnRoom(ctx, s, secret, "first") }); err != nil {
		return sample{}, err
	}
	return p.timeEach(func(i int) error { return joinOwnRoom(ctx, s, secret, fmt.Sprint("user-", i)) })
}

// timeEach calls start p.starts times in sequence, and returns the median and the 99th percentile of the calls' durations.
func (p roomProgram) timeEach(start func(i int) error) (result sample, err error) {
	latencies := newLatencyHistogram()
	for i := range p.starts {
		before := time.Now()
		if err := start(i); err != nil {
			return sample{}, err
		}
		latencies.record(i, time.Since(before), 0)
	}
	result.P50Micros, result.P99Micros = latencies.percentiles()
	return result, nil
}

// joinOwnRoom issues a token for the user, and then opens and closes a WebSocket to the room that has the user's name. It uses the path
// /room/, where the room's own server answers the upgrade.
func joinOwnRoom(ctx context.Context, s *server, secret sdk.Secret, user string) error {
	token, err := sdk.IssueToken(secret, sdk.UserToken{User: user})
	if err != nil {
		return err
	}
	nc, _, _, err := ws.Dialer{Timeout: setupTimeout}.Dial(ctx, "ws://"+s.clientAddr+"/room/"+user+"?token="+token)
	if err != nil {
		return fmt.Errorf("join room %s: %w", user, err)
	}
	return nc.Close()
}

// roomServerCommand waits for the time Startup, and then accepts WebSockets on a local port and discards their messages. It prints a line
// as soon as it listens.
type roomServerCommand struct {
	Port    string        `arg:""`
	Startup time.Duration `arg:""`
}

func (c *roomServerCommand) Run(ctx context.Context, out io.Writer) error {
	if !chans.Sleep(ctx, c.Startup) {
		return nil
	}

	listener, err := net.Listen("tcp", "127.0.0.1:"+c.Port)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "listening")
	context.AfterFunc(ctx, func() { os.Exit(0) })

	return http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if nc, _, _, err := ws.UpgradeHTTP(r, w); err == nil {
			defer nc.Close()
			io.Copy(io.Discard, nc)
		}
	}))
}

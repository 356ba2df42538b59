package main

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/agent"
	"github.com/trunkline-edge/trunkline/server"
)

// processFlags are the agent's flags for running one process per room: the command, the limits on rooms and memory, and how processes are
// started and stopped.
type processFlags struct {
	Command            verbatimList    `arg:"" optional:"" help:"Program to start for each room, with its arguments, after '--'. {port} stands for the port to listen on, and {room-id} for the room's ID in hexadecimal."`
	MaxRooms           int             `group:"One process for each room" help:"Maximum number of processes. Required with a command." placeholder:"N" zero:"invalid"`
	MaxRoomsPerUser    int             `group:"One process for each room" help:"Maximum number of running rooms that one user, or one address without a token, has started. Default: 3, or less if that would fill the agent." placeholder:"N" zero:"invalid"`
	MaxRoomsPerAddress int             `group:"One process for each room" help:"Maximum number of running rooms that all users at one address, other than loopback, have started. Default: three quarters of --max-rooms, and at least --max-rooms-per-user." placeholder:"N" zero:"invalid"`
	StartsPerMinute    int             `group:"One process for each room" help:"Maximum number of rooms that one user or address may start in a minute." placeholder:"N" default:"30" zero:"invalid"`
	ReadyPath          string          `group:"One process for each room" help:"Path at which a new process must answer a GET with a status from 200 to 399 before it gets clients. Default: its open port counts, and its first clients wait while it answers 503." placeholder:"PATH"`
	StartTimeout       server.Duration `group:"One process for each room" help:"Maximum time until a process is ready." placeholder:"TIME" default:"30s" zero:"invalid"`
	Idle               server.Duration `group:"One process for each room" help:"Time without sessions, requests and touches of its TRUNKLINE_BUSY_FILE after which a process is stopped." placeholder:"TIME" default:"1m" zero:"invalid"`
	StopTimeout        server.Duration `group:"One process for each room" help:"Time between SIGTERM and SIGKILL for a process." placeholder:"TIME" default:"10s" zero:"invalid"`
	RoomMemory         server.Size     `group:"One process for each room" help:"Measured memory of a process and its descendants above which they are killed. Linux only. Default: no limit." placeholder:"SIZE" zero:"invalid"`
	ReportOutput       bool            `group:"One process for each room" help:"Last lines of a failed process in 'rooms why' and the console. They may hold game data, so by default only the agent's log has them."`
	StdinOpen          bool            `group:"One process for each room" help:"Whether a process's standard input stays open, for a server that reads commands from its console. By default, the input ends at once."`
}

// configureProcesses configures the agent to run one process for each room, if the command line names a program for that. It returns a
// usage error if --max-rooms is then missing or a limit is negative, or if a flag or the URL's {port} needs a program and there is none.
func (c *agentCommand) configureProcesses(cfg *agent.Config, parsed *kong.Context) error {
	var given []string
	for _, step := range parsed.Path {
		if step.Flag == nil {
			continue
		}
		if step.Flag.Group != nil && len(c.Command) == 0 {
			// Of the agent's flags, only those for one process per room belong to a group.
			return usageErrorf("--%s needs a command; add it after the URL, as in -- ./server --port {port}", step.Flag.Name)
		}
		given = append(given, step.Flag.Name)
	}

	switch {
	case len(c.Command) == 0 && strings.Contains(c.URL, ":{port}"):
		return usageErrorf("{port} in the URL needs a command; add it after the URL, as in -- ./server --port {port}")
	case len(c.Command) == 0:
		return nil
	case c.MaxRooms == 0:
		return usageErrorf("--max-rooms is required with a command (%.64q); set it to the number of processes that this machine can run", c.Command[0])
	case min(c.MaxRooms, c.MaxRoomsPerUser, c.MaxRoomsPerAddress, c.StartsPerMinute) < 0:
		return usageErrorf("--max-rooms, --max-rooms-per-user, --max-rooms-per-address and --starts-per-minute must be more than 0")
	}

	cfg.Process = &agent.ProcessConfig{
		Command: c.Command, MaxRooms: c.MaxRooms, MaxRoomsPerUser: c.MaxRoomsPerUser, MaxRoomsPerAddress: c.MaxRoomsPerAddress,
		StartsPerMinute: c.StartsPerMinute, StartTimeout: c.StartTimeout.Duration(), Idle: c.Idle.Duration(),
		StopTimeout: c.StopTimeout.Duration(), ReadyPath: c.ReadyPath, ReportOutput: c.ReportOutput, RoomMemory: int64(c.RoomMemory), StdinOpen: c.StdinOpen,
	}
	if slices.Contains(given, "finish-within") {
		// The flag's default is meant for requests. Running rooms get time to finish only if the user asks for it.
		cfg.Process.FinishWithin = c.FinishWithin.Duration()
	}
	return nil
}

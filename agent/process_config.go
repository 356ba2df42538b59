package agent

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/agent/internal/command"
	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
)

const (
	portPlaceholder   = command.Port
	roomIDPlaceholder = command.RoomID
)

// ErrCannotRun is wrapped by the error of [New] if the program of ProcessConfig.Command is missing, or can never start.
var ErrCannotRun = errors.New("cannot run the command")

// ProcessConfig makes an agent start one process for each room, and has that process's command, limits and timeouts. Config.ServerURL must
// then have "{port}" as its port, and Config.Reconnect is the default for all clients. A process that answers nothing for Config.HangWait
// is killed. All processes stop when the agent has had no lease for Config.ServerWait.
//
// The calling program must begin with [Supervise].
type ProcessConfig struct {
	// Command is the program and its arguments, in which "{port}" stands for the port to listen on, and "{room-id}" for the room's
	// ID as 16 hexadecimal digits. No shell reads them.
	Command []string
	// MaxRooms is the most rooms that may have a process on this agent at once. It replaces Backend.Capacity, and is required.
	MaxRooms int
	// MaxRoomsPerUser limits the running rooms that one user, or one address without a token, has started. The default is 3, or
	// less if that would fill the agent. Requests with the app's secret are exempt from this limit and the next two.
	MaxRoomsPerUser int
	// MaxRoomsPerAddress limits the running rooms that all users at one address other than loopback have started. The default is three
	// quarters of MaxRooms, and at least MaxRoomsPerUser.
	MaxRoomsPerAddress int
	// StartsPerMinute limits the rate at which one user or address starts rooms. The default is 30.
	StartsPerMinute int
	// ReadyPath is a path, such as "/healthz", at which a new process must answer a GET with a status from 200 to 399 before it gets
	// clients. Without it, a process is ready when its port is open, and its first clients wait while it answers 503.
	ReadyPath string
	// StartTimeout is how long a process may take to become ready. The default is 30 seconds.
	StartTimeout time.Duration
	// Idle is how long a process may run without a session, a request or a touch of the file that TRUNKLINE_BUSY_FILE names, before it is
	// stopped. The default is one minute.
	Idle time.Duration
	// StopTimeout is the time that a process has to exit after SIGTERM, before it gets SIGKILL. The default is 10 seconds.
	StopTimeout time.Duration
	// RoomMemory is the number of bytes above which a process is killed, as a crash. Its descendants count, but not mapped files or
	// memory that is only reserved. It needs Linux. The default is no limit.
	RoomMemory int64
	// FinishWithin is how long running rooms may continue after the context of [Agent.Run] has ended. Their processes are then
	// stopped, and have StopTimeout for their open requests.
	FinishWithin time.Duration
	// ReportOutput sends the last lines of a failed process's output to the node, whose admin API shows them to all who may look at the
	// room. By default they stay in the agent's log, because they may hold game data.
	ReportOutput bool
	// StdinOpen gives each process a standard input that stays open and silent, for a server that reads commands from its console. By
	// default, the input ends at once.
	StdinOpen bool
}

// Supervise must be the first call in the main function, or in TestMain, of a program that uses a [ProcessConfig]. On Linux, the agent
// runs that program once more for each room's process, as the parent that ends all its descendants. In such a copy, Supervise never
// returns. Otherwise it returns at once.
func Supervise() { supervisor.Main() }

// portInURL matches a URL that has the placeholder {port} as its port.
var portInURL = regexp.MustCompile(`^\w+://[^/?#]+:\{port\}([/?#]|$)`)

// withPort returns serverURL with the given port in place of {port}, which is the URL of the process that listens there.
func withPort(serverURL, port string) string {
	return strings.ReplaceAll(serverURL, portPlaceholder, port)
}

// check returns an error if c's limits, command or ready path or the agent's URL are invalid, if the command reveals the secret or can
// never start, or if Supervise was not called. It logs warnings about what is only probably a mistake in the command.
func (c *ProcessConfig) check(serverURL, secret string, log *slog.Logger) error {
	switch {
	case len(c.Command) == 0:
		return errors.New("agent: ProcessConfig.Command is empty; name the program that serves one room")
	case c.MaxRooms < 1:
		return errors.New("agent: ProcessConfig.MaxRooms must be at least 1")
	case min(c.MaxRoomsPerUser, c.MaxRoomsPerAddress, c.StartsPerMinute) < 0, min(c.StartTimeout, c.Idle, c.StopTimeout, c.FinishWithin) < 0:
		return errors.New("agent: the limits and times in ProcessConfig must not be negative")
	case !portInURL.MatchString(serverURL):
		return fmt.Errorf("invalid server URL %.64q: each room's process has its own port, so use the form ws://127.0.0.1:{port}", serverURL)
	case strings.Count(serverURL, portPlaceholder) > 1:
		return fmt.Errorf("invalid server URL %.64q: {port} may stand only after the host", serverURL)
	}

	if err := checkRoomMemory(c.RoomMemory); err != nil {
		return err
	}
	if err := checkReadyPath(c.ReadyPath); err != nil {
		return err
	}

	for _, arg := range c.Command {
		if revealsSecret(arg, secret) {
			return errors.New("invalid command: it contains the app's secret, which every user of the machine could read there")
		}
		if strings.Contains(arg, roomPlaceholder) {
			return fmt.Errorf("invalid argument %.64q: clients choose a room's name, so use {room-id}, or read TRUNKLINE_ROOM", arg)
		}
	}

	warnings, err := command.Check(c.Command)
	if err != nil {
		return fmt.Errorf("%w %.64q: %w", ErrCannotRun, c.Command[0], err)
	}
	for _, warning := range warnings {
		log.Warn("check the command: " + warning)
	}

	if !supervisor.IsReady() {
		return errors.New("agent: Config.Process is set, so the program's main function must first call agent.Supervise")
	}
	return nil
}

// withDefaults returns a copy of c with defaults for the limits and timeouts that are unset.
func (c ProcessConfig) withDefaults() ProcessConfig {
	c.Command = slices.Clone(c.Command)
	c.MaxRoomsPerUser = cmp.Or(c.MaxRoomsPerUser, min(3, c.MaxRooms-1), 1)
	c.MaxRoomsPerAddress = cmp.Or(c.MaxRoomsPerAddress, max(c.MaxRooms*3/4, c.MaxRoomsPerUser))
	c.StartsPerMinute = cmp.Or(c.StartsPerMinute, defaultStartsPerMinute)
	c.StartTimeout = cmp.Or(c.StartTimeout, 30*time.Second)
	c.Idle = cmp.Or(c.Idle, time.Minute)
	c.StopTimeout = cmp.Or(c.StopTimeout, 10*time.Second)
	return c
}

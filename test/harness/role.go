package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
)

// Role is test code that runs in its own process, so that it can be killed or placed on another host. A role must be a
// pointer to a struct. The struct's exported fields are passed to the child process as JSON.
type Role interface{ Run() error }

const roleVariable = "HARNESS_ROLE"

// Event is one entry in the history of a test. Op determines which other fields are set.
type Event struct {
	At                              int64 // Unix time in nanoseconds; all hosts share one clock
	Op                              string
	Began                           int64  `json:",omitempty"` // Unix time in nanoseconds at which an operation began that ended at At
	Ret                             int64  `json:",omitempty"` // Unix time in nanoseconds at which the request returned
	User, Room, Backend, Node, Addr string `json:",omitempty"`
	N                               int    `json:",omitempty"` // a message number or a count
	Key, Text                       string `json:",omitempty"`
	Epoch, BackendID                uint64 `json:",omitempty"`
	Sessions, Gaps, Lost            int    `json:",omitempty"`
	Result                          string `json:",omitempty"` // ok, missing, exists or unknown
}

// Time returns e.At as a time.Time.
func (e Event) Time() time.Time { return time.Unix(0, e.At) }

// Emit sends an event from a role to its test. The write is unbuffered, so the event arrives even if the process is killed
// right afterwards.
func Emit(e Event) {
	e.At = time.Now().UnixNano()
	_ = json.NewEncoder(os.Stdout).Encode(e)
}

// StartRole runs role in a new process of the test binary. A nil host selects the test's own network namespace. If onEvent
// is not nil, it receives the events that the role emits.
func StartRole(t testing.TB, host *faultnet.Host, name string, role Role, onEvent func(Event)) *Process {
	t.Helper()
	if s := simulatorOf(t); s != nil {
		portable, ok := role.(PortableRole)
		if !ok {
			t.Fatalf("%T needs a process; make it a PortableRole", role)
		}
		return StartProgram(t, name, func(log *os.File) Program { return s.StartRole(host, portable, log, onEvent) })
	}
	self, err := os.Executable()
	Check(t, err)
	return StartRoleOf(t, self, host, name, role, onEvent)
}

// StartRoleOf is like StartRole, but runs another test binary, such as that of an earlier release.
func StartRoleOf(t testing.TB, binary string, host *faultnet.Host, name string, role Role, onEvent func(Event)) *Process {
	t.Helper()
	fields, err := json.Marshal(role)
	Check(t, err)
	cmd := host.Command(binary)
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%T %s", roleVariable, role, fields))
	return Start(t, name, cmd, func(line string) {
		var e Event
		if onEvent != nil && json.Unmarshal([]byte(line), &e) == nil {
			onEvent(e)
		}
	})
}

// runRole runs the role that StartRole requested and then exits the process. It returns immediately if no role was
// requested.
func runRole(roles []Role) {
	name, fields, ok := strings.Cut(os.Getenv(roleVariable), " ")
	if !ok {
		return
	}
	err := errors.New("unknown role; pass it to harness.Main in TestMain")
	for _, role := range roles {
		if fmt.Sprintf("%T", role) == name {
			err = json.Unmarshal([]byte(fields), role)
			if err == nil {
				err = role.Run()
			}
		}
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "run role %s: %v\n", name, err)
		os.Exit(1)
	}
	os.Exit(0)
}

package admin

import "time"

// RoomProcess describes a process that an agent has started for a room: its agent, state, PID, memory, the failures before it, and how
// it has ended.
type RoomProcess struct {
	ID          string    `json:"id"` // random; a PID may repeat
	Epoch       uint64    `json:"epoch,string"`
	BackendName string    `json:"backendName"`
	State       string    `json:"state"`         // ProcessStarting, ProcessRunning, ProcessEnded or ProcessUnknown
	PID         uint64    `json:"pid,omitempty"` // on the agent's machine; 0 if the command could not be run
	StartedAt   time.Time `json:"startedAt"`
	ReportedAt  time.Time `json:"reportedAt"` // when a node last received a report about the process
	// MemoryBytes includes the process's descendants. For an ended process, it is the last measurement. It is 0 if never measured.
	MemoryBytes uint64      `json:"memoryBytes,omitempty"`
	Restarts    uint64      `json:"restarts"`      // how many of the room's processes have failed in a row before it
	End         *ProcessEnd `json:"end,omitempty"` // nil unless State is ProcessEnded
}

// These are the values of RoomProcess.State, which says whether a room's process is starting, runs or has ended.
const (
	ProcessStarting = "starting"
	ProcessRunning  = "running"
	ProcessEnded    = "ended"
	ProcessUnknown  = "unknown" // the agent has lost the room, and has reported no end
)

// ProcessEnd tells when and how a room's process has ended: the cause, any exit status or signal, and perhaps its last output. Only
// Output has text that the process has chosen.
type ProcessEnd struct {
	Time time.Time `json:"time"`
	// Cause is why the process has ended: "finished", "idle", "stopped" or "no-lease". For a failure, it is "exited", "not-run",
	// "start-timeout", "hung" or "out-of-memory".
	Cause      string `json:"cause"`
	Failure    string `json:"failure,omitempty"`    // ProblemFailedStart or ProblemCrash
	ExitStatus uint32 `json:"exitStatus,omitempty"` // with the cause "exited"
	Signal     string `json:"signal,omitempty"`     // such as "SIGSEGV"
	Text       string `json:"text"`                 // what the process did, such as "crashed (exit status 7)"
	// Output has the last lines that the process printed in the room's latest failure, if the agent runs with --report-output. They may
	// hold game data.
	Output []string `json:"output,omitempty"`
}

// AgentRefusal says when an agent last refused a room because the agent was full, and names that agent and the room's epoch.
type AgentRefusal struct {
	Time        time.Time `json:"time"`
	Epoch       uint64    `json:"epoch,string"`
	BackendName string    `json:"backendName"`
}

// ProcessProblem counts one kind of trouble with an app's processes in the last ten minutes: failed starts, crashes or full agents. It
// also describes the latest occurrence.
type ProcessProblem struct {
	App    string `json:"appId"`
	Kind   string `json:"kind"`             // ProblemFailedStart, ProblemCrash or ProblemAgentFull
	Reason string `json:"reason,omitempty"` // for a failure, such as "exit status 7"
	Count  int    `json:"count"`

	// These fields have the time, the room and the backend of the problem's latest occurrence.
	Time        time.Time `json:"time"`
	Room        string    `json:"room"`
	RoomName    string    `json:"roomName,omitempty"` // like Room.Name
	BackendName string    `json:"backendName"`
}

// These are the values of ProcessProblem.Kind: a room's process has failed to start or has crashed, or its agent was full.
const (
	ProblemFailedStart = "failed-start"
	ProblemCrash       = "crash"
	ProblemAgentFull   = "agent-full"
)

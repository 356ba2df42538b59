package supervisor

import (
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
)

// This file detects which Linux features for supervising a program, such as /proc, a subreaper or the OOM score, are missing in a sandbox
// such as gVisor, on an old kernel or in a container.

// hasProc reports whether /proc is mounted for this PID namespace. The IDs in another namespace's /proc mean other processes.
var hasProc = sync.OnceValue(func() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
})

// ownExecutable returns the path of the running program. It prefers /proc/self/exe, which works even if an upgrade replaced the file.
func ownExecutable() (string, error) {
	const path = "/proc/self/exe"
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	return exec.LookPath(os.Args[0])
}

// CanMeasure reports whether Tree.Memory and Program.MemoryLimit work, which they do if /proc is mounted for this PID namespace.
func CanMeasure() bool { return hasProc() }

// Shortcomings returns a sentence for each feature that this system lacks for ending a program's descendants or containing its memory,
// with the consequence. limitsMemory says whether programs get a memory limit. It requires IsReady.
func Shortcomings(limitsMemory bool) (lost []string) {
	if !hasProc() {
		return []string{"/proc is not mounted for this PID namespace, so memory is not measured, " +
			"and a descendant that leaves its process group outlives its room"}
	}

	trial, hasRun := trySupervisor()
	if hasRun && !trial.IsSubreaper {
		lost = append(lost, "there is no child subreaper, so a descendant that starts a session of its own can outlive its room, "+
			"and its memory may not count")
	}
	if hasRun && !trial.HasOOMScore {
		lost = append(lost, "oom_score_adj cannot be set, so the kernel may kill the agent when a room fills the memory")
	}

	if _, ok := readSizes("/proc/self/smaps_rollup")["Pss_Anon"]; !ok && limitsMemory {
		lost = append(lost, "/proc does not tell shared pages apart, so the memory limit applies to each process of a room, and not to their sum")
	}
	if group, _ := os.ReadFile(cgroupFile("", "memory.oom.group")); strings.TrimSpace(string(group)) == "1" && !limitsMemory {
		lost = append(lost, "memory.oom.group is set, so the kernel kills all rooms when one fills the memory; set --room-memory")
	}
	return lost
}

// trySupervisor runs a supervisor without a program, once. It returns the supervisor's report of whether it can be a subreaper and set
// the OOM score, and whether the trial has succeeded. The calling process cannot test the features on itself, because gVisor lets only
// PID 1 be a subreaper.
var trySupervisor = sync.OnceValues(func() (startReport, bool) {
	c, err := startChild(Program{}, &exec.Cmd{Stderr: io.Discard})
	if err != nil {
		return startReport{}, false
	}
	return c.started, c.wait() == Exit{}
})

package supervisor

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file runs in the supervisor process. It starts the program, adopts and reaps its descendants, passes stop signals on, and kills
// them all when the program exits or the caller dies.

const (
	// processName is the supervisor's os.Args[0], by which it knows its role. It has no other arguments.
	processName = "room-supervisor"
	// reportsFD is the file descriptor of the pipe on which the supervisor sends a startReport, and at the end the program's Exit.
	reportsFD = 3
	// statusCannotRun is the supervisor's exit status if it cannot run the program, as in shells.
	statusCannotRun = 127
	// killInterval is the longest time between two searches for children to kill. No signal announces an adoption.
	killInterval = 20 * time.Millisecond
	// strayInterval is how often a stopping supervisor polls for descendants that it could not adopt, and whose end sends it no SIGCHLD.
	strayInterval = 100 * time.Millisecond
)

type startReport struct {
	PID                      int // of the program
	IsSubreaper, HasOOMScore bool
}

// takeOver runs the supervisor and then exits, if this process was started as one. It returns at once in any other process, and in a
// set-user-ID or set-group-ID program.
func takeOver() {
	isSetID := os.Getuid() != os.Geteuid() || os.Getgid() != os.Getegid() // such a program must not run its caller's command
	if len(os.Args) != 1 || os.Args[0] != processName || isSetID {
		return
	}

	runtime.LockOSThread() // Pdeathsig depends on the life of the thread that starts the program
	status := 0
	if err := supervise(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		status = statusCannotRun
	}
	syscall.Exit(status) // os.Exit would run the hooks of the race detector and of coverage
}

// supervise runs the program that standard input describes, and reports its start to the caller. When the program ends or standard input
// closes, it kills all remaining descendants, and reports the program's Exit. In the second case, it also removes Program.TempDir.
func supervise() (err error) {
	unix.CloseOnExec(reportsFD)
	reports := gob.NewEncoder(os.NewFile(reportsFD, "reports")) // it fails only if the caller has died
	r := reaper{exits: make(chan os.Signal, 1), stops: make(chan os.Signal, 1), terminated: map[int]bool{}}
	signal.Notify(r.exits, unix.SIGCHLD)
	signal.Notify(r.stops, unix.SIGTERM, unix.SIGINT, unix.SIGHUP)

	var p Program
	if err := gob.NewDecoder(os.Stdin).Decode(&p); err != nil {
		return fmt.Errorf("read the command: %w", err)
	}

	// Make the supervisor a subreaper, so that it adopts orphaned descendants. That is useful even without /proc, where it cannot list them.
	// It still reaps them, which a container's first process may not do, and an unreaped zombie would stay in the program's group.
	subreaperErr := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	r.adopts = subreaperErr == nil && hasProc()

	_ = os.WriteFile("/proc/self/comm", []byte(processName), 0) // otherwise ps shows "exe"
	restoreOOMScore, scoreErr := raiseOOMScore()
	started := startReport{IsSubreaper: r.adopts, HasOOMScore: scoreErr == nil}
	if p.Path == "" { // trySupervisor runs no program
		return reports.Encode(started)
	}

	input, err := openInput(p.StdinOpen)
	if err != nil {
		return fmt.Errorf("open the standard input of %s: %w", p.Path, err)
	}
	r.program, err = startProgram(p, input)
	_ = unix.Close(input)
	if err != nil {
		return fmt.Errorf("run %s: %w", p.Path, err)
	}

	restoreOOMScore()
	started.PID = r.program
	_ = reports.Encode(started)

	abandoned := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(abandoned)
	}()
	wasAbandoned := r.watch(abandoned)
	if wasAbandoned && p.TempDir != "" {
		_ = os.RemoveAll(p.TempDir)
	}

	r.killAll()
	_ = reports.Encode(r.exit)
	return nil
}

// openInput returns the descriptor of the program's standard input: /dev/null, or with staysOpen a pipe whose other end stays open until
// the supervisor exits.
func openInput(staysOpen bool) (fd int, err error) {
	if !staysOpen {
		return unix.Open(os.DevNull, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	}

	var ends [2]int
	err = unix.Pipe2(ends[:], unix.O_CLOEXEC)
	return ends[0], err
}

func startProgram(p Program, input int) (pid int, err error) {
	return syscall.ForkExec(p.Path, p.Args, &syscall.ProcAttr{
		Env: p.Env, Files: []uintptr{uintptr(input), os.Stdout.Fd(), os.Stderr.Fd()},
		Sys: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL},
	})
}

// reaper waits for the program and for adopted descendants. It signals only its own children and the program's group. One goroutine both
// reaps and signals, so no ID can pass to another process between the search and the signal. If the reaper cannot adopt orphans, it
// treats the members of its session as its children.
type reaper struct {
	adopts       bool
	exits, stops chan os.Signal
	program      int // its process ID, which is also that of its group
	hasExited    bool
	exit         Exit
	terminated   map[int]bool // the children outside the group that have got SIGTERM
}

// watch reaps children, and passes a stop signal on as SIGTERM. It returns false when the program has ended, and true when the channel
// abandoned is closed. In both cases, the caller must kill the remaining descendants.
func (r *reaper) watch(abandoned <-chan struct{}) bool {
	for isStopping := false; ; {
		anyRemain := r.reap() || isStopping && r.hasStrays()
		// After a stop signal, wait for the descendants too, because the program may be a script that does not wait for its server.
		if !anyRemain || r.hasExited && !isStopping {
			return false
		}
		if isStopping {
			r.terminateAdopted()
		}

		var poll <-chan time.Time
		if r.hasExited && !r.adopts {
			// Orphans that this process has not adopted are not its children, so no signal announces their exits.
			poll = time.After(strayInterval)
		}
		select {
		case <-r.exits:
		case <-poll:
		case <-abandoned:
			return true
		case <-r.stops:
			if !isStopping {
				_ = unix.Kill(-r.program, unix.SIGTERM)
			}
			isStopping = true
		}
	}
}

// reap collects the children that have exited, and stores the program's Exit if the program is among them. It reports whether any
// children remain that this process can find.
func (r *reaper) reap() bool {
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, unix.WNOHANG|unix.WALL, nil)
		if pid <= 0 {
			return !errors.Is(err, unix.ECHILD) && (r.adopts || !r.hasExited)
		}
		if pid != r.program || r.hasExited {
			continue
		}
		r.hasExited = true
		r.exit = exitOf(syscall.WaitStatus(status))
	}
}

// hasStrays reports whether descendants run that this process could not adopt. Those are the other members of its session if it cannot
// adopt orphans, or without /proc the members of the program's group.
func (r *reaper) hasStrays() bool {
	if !hasProc() {
		return unix.Kill(-r.program, 0) == nil
	}
	return !r.adopts && len(sessionMembers()) > 0
}

func (r *reaper) terminateAdopted() {
	find := children
	if !r.adopts {
		find = sessionMembers
	}
	for _, pid := range find() {
		if group, _ := unix.Getpgid(pid); group != r.program && !r.terminated[pid] {
			r.terminated[pid] = true
			_ = unix.Kill(pid, unix.SIGTERM)
		}
	}
}

// killAll sends SIGKILL to the program's group and the supervisor's children, and reaps them, until no descendant remains. It takes one
// generation after another, because the children of a killed process become the supervisor's own. A supervisor that cannot adopt
// orphans also kills the members of its session.
func (r *reaper) killAll() {
	if !r.hasExited || !r.adopts { // once the program is reaped, the group's ID may be reused unless a member remains
		_ = unix.Kill(-r.program, unix.SIGKILL)
	}
	if !r.adopts {
		killSession(os.Getpid())
	}

	for {
		anyRemain := r.reap()
		if !anyRemain {
			return
		}
		for _, pid := range children() {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		select {
		case <-r.exits:
		case <-time.After(killInterval):
		}
	}
}

// children returns the IDs of this process's children. It asks the kernel which processes it may wait for, without reaping any.
func children() (pids []int) {
	for _, pid := range allProcesses() {
		if unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOHANG|unix.WNOWAIT|unix.WALL, nil) == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// sessionMembers returns the PIDs of the other processes in this process's session, except for zombies.
func sessionMembers() (pids []int) {
	self := os.Getpid()
	for _, pid := range allProcesses() {
		if session, _ := unix.Getsid(pid); session != self || pid == self {
			continue
		}
		if s, ok := readStat(pid); ok && !s.isZombie {
			pids = append(pids, pid)
		}
	}
	return pids
}

package supervisor

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// copyVariable is set in a copy of the test binary, which may take features away from itself and its descendants.
const copyVariable = "SUPERVISOR_TEST_COPY"

// denySubreaper makes prctl fail for that option, as it does in gVisor.
func denySubreaper() {
	const number, firstArgument = 0, 16 // offsets in seccomp_data
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: number},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_PRCTL, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: firstArgument},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.PR_SET_CHILD_SUBREAPER, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EINVAL)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		panic(errno)
	}
}

// runsInCopy reports whether this is the copy of the test binary in which t does its work. Otherwise it runs that copy.
func runsInCopy(t *testing.T, attributes *syscall.SysProcAttr) bool {
	if os.Getenv(copyVariable) != "" {
		return true
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), copyVariable+"=1")
	cmd.SysProcAttr = attributes
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil && attributes != nil {
		testenv.SkipOrFail(t, "create namespaces (needs root): %v", err)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

func shell(script string, role ...string) Program {
	return Program{Path: "/bin/sh", Args: append([]string{"sh", "-c", script, os.Args[0], "play"}, role...), Env: []string{}}
}

// checkOrphansInTheGroup covers what must work on every system.
func checkOrphansInTheGroup(t *testing.T, lack string) {
	if lost := Shortcomings(false); len(lost) == 0 || !strings.Contains(lost[0], lack) {
		t.Errorf("the shortcomings are %q", lost)
	}
	tree, out := start(t, shell(`"$0" "$@"; :`, "slow to save"))
	out.awaitReady()
	tree.Stop(time.Minute)
	if tree.isKilled.Load() {
		t.Error("the stop has waited for processes that had ended")
	}
	if got := out.rest(); got != "saved\n" {
		t.Errorf("a server behind a script wrote %q", got)
	}
	tree, out = start(t, shell(`("$0" "$@" &); sleep 60`, "stubborn"))
	out.awaitReady()
	tree.Stop(0)
	out.rest()
}

func TestProgramsRunWithoutASubreaper(t *testing.T) {
	if !runsInCopy(t, nil) {
		return
	}
	denySubreaper()
	checkOrphansInTheGroup(t, "no child subreaper")
	p := shell(`("$0" "$@" &); sleep 60`, "hog")
	p.MemoryLimit = testLimit
	tree, out := start(t, p)
	out.rest()
	if <-tree.Done(); !tree.Exit().IsOutOfMemory() {
		t.Errorf("an orphan's memory did not count: %v", tree.Err())
	}
}

// The copy is PID 1 and collects no orphans, like the first process of a container without an init.
func TestProgramsRunWithoutProc(t *testing.T) {
	if !runsInCopy(t, &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}) {
		return
	}
	if err := unix.Mount("none", "/proc", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	checkOrphansInTheGroup(t, "/proc is not mounted")
	if CanMeasure() {
		t.Error("memory seems measurable")
	}

	tree, _ := start(t, program("quitter")) // its daemon has left the group, so the supervisor must not wait for it
	<-tree.Done()
}

func TestPID1ReapsOrphansAndLeavesTheStatusesOfSupervisors(t *testing.T) {
	if !runsInCopy(t, &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}) {
		return
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		t.Fatal(err)
	}
	go ReapOrphans(t.Context())
	for range 10 {
		tree, out := start(t, program("script"))
		out.awaitReady()
		_ = tree.child.cmd.Process.Kill() // its descendants become orphans, and only os/exec knows its status
		if <-tree.Done(); tree.Exit().Signal != "SIGKILL" {
			t.Fatalf("got %v", tree.Err())
		}
	}
	testenv.WaitFor(t, "all orphans to be reaped", func() bool { return len(allProcesses()) == 1 })
}

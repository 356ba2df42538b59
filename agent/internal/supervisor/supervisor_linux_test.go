package supervisor

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const nobody = 65534

// TestMain lets the test binary play each process of a tree. All of them share one output, which ends when the last one has ended.
func TestMain(m *testing.M) {
	Main()
	if len(os.Args) < 3 || os.Args[1] != "play" {
		os.Exit(m.Run())
	}
	switch os.Args[2] {
	case "caller":
		p := program("parent", "daemon")
		p.TempDir = os.Args[3]
		_, _ = Start(p, os.Stdout)
	case "secretive caller":
		tree, _ := Start(program("reader", strconv.Itoa(os.Getpid())), os.Stdout)
		<-tree.Done()
		syscall.Exit(0)
	case "reader":
		for _, file := range []string{"environ", "mem"} {
			_, err := os.Open("/proc/" + os.Args[3] + "/" + file)
			fmt.Println(file, "denied:", os.IsPermission(err))
		}
		syscall.Exit(0)
	case "parent":
		spawn(os.Args[3])
	case "script": // its child stays in the session
		p := program("stubborn")
		_ = (&exec.Cmd{Path: p.Path, Args: p.Args, Stdout: os.Stdout, Stderr: os.Stderr}).Run()
	case "quitter":
		spawn("daemon")
		syscall.Exit(3)
	case "daemon": // it forks a second time, and exits
		spawn("stubborn")
		syscall.Exit(0)
	case "stubborn":
		signal.Ignore(syscall.SIGTERM)
		fmt.Println("ready")
	case "tidy", "slow to save":
		stop := make(chan os.Signal, 1)
		signal.Notify(stop, syscall.SIGTERM)
		fmt.Println("ready")
		<-stop
		if os.Args[2] == "slow to save" {
			time.Sleep(3 * strayInterval)
		}
		fmt.Println("saved")
		syscall.Exit(0)
	default:
		playMemory(os.Args[2])
	}
	time.Sleep(time.Minute)
	fmt.Println("survived")
}

func program(role ...string) Program {
	return Program{Path: "/proc/self/exe", Args: append([]string{"test", "play"}, role...), Env: []string{}}
}

// spawn starts a role in a session of its own.
func spawn(role string) {
	p := program(role)
	cmd := &exec.Cmd{Path: p.Path, Args: p.Args, Stdout: os.Stdout, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := cmd.Start(); err != nil {
		panic(err)
	}
}

// output is the pipe of a tree.
type output struct {
	t      *testing.T
	reader *bufio.Reader
	writer *os.File
}

func newOutput(t *testing.T) output {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	_ = r.SetReadDeadline(time.Now().Add(30 * time.Second))
	return output{t, bufio.NewReader(r), w}
}

func (o output) awaitReady() {
	o.t.Helper()
	line, err := o.reader.ReadString('\n')
	for strings.Contains(line, "==WARNING: reading executable name failed") { // from the race detector, where /proc is missing
		line, err = o.reader.ReadString('\n')
	}
	if line != "ready\n" {
		o.t.Fatalf("got %q, %v", line, err)
	}
}

// rest waits for the end of all processes.
func (o output) rest() string {
	o.t.Helper()
	o.writer.Close()
	text, err := io.ReadAll(o.reader)
	if err != nil {
		o.t.Fatalf("a descendant is still running: %v", err)
	}
	return string(text)
}

func start(t *testing.T, p Program) (*Tree, output) {
	out := newOutput(t)
	tree, err := Start(p, out.writer)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tree.Stop(0) })
	return tree, out
}

func TestStandardInputEndsAtOnceUnlessItStaysOpen(t *testing.T) {
	const timedOut = "124\n" // the status of timeout(1)
	for staysOpen, want := range map[bool]string{false: "0\n", true: timedOut} {
		limit := map[bool]string{false: "30", true: "0.2"}[staysOpen]
		p := shell("timeout " + limit + " cat; echo $?")
		p.StdinOpen = staysOpen
		_, out := start(t, p)

		if got, err := out.reader.ReadString('\n'); got != want {
			t.Errorf("StdinOpen %v: the reader has ended with %q, %v", staysOpen, got, err)
		}
	}
}

// Rule processes.7: On Linux, no descendant outlives its room or the agent.
func TestDaemonEndsWithItsProgram(t *testing.T) {
	tree, out := start(t, program("quitter"))
	out.rest()
	if <-tree.Done(); fmt.Sprint(tree.Err()) != "exit status 3" {
		t.Errorf("got %v", tree.Err())
	}
}

// Proves rule processes.7.
func TestStopKillsADaemonThatIgnoresTheSignal(t *testing.T) {
	tree, out := start(t, program("parent", "daemon"))
	out.awaitReady()
	tree.Stop(10 * time.Millisecond)
	out.rest()
}

func TestStopLetsAServerOutlastItsScript(t *testing.T) {
	tree, out := start(t, program("parent", "tidy"))
	out.awaitReady()
	tree.Stop(time.Hour)
	if got := out.rest(); got != "saved\n" {
		t.Errorf("got %q", got)
	}
}

func TestProgramEndsWithAKilledSupervisor(t *testing.T) {
	tree, out := start(t, program("stubborn"))
	out.awaitReady()
	_ = tree.child.cmd.Process.Kill()
	out.rest()
	if <-tree.Done(); tree.Err() == nil {
		t.Error("the program seems to have finished")
	}
}

// blockedWriter reports its first write, and blocks in it until the test ends.
type blockedWriter struct {
	t       *testing.T
	written chan struct{}
}

func (w blockedWriter) Write([]byte) (int, error) {
	close(w.written)
	<-w.t.Context().Done()
	return 0, io.ErrClosedPipe
}

// Once the supervisor has been collected, its ID may name the session of a stranger. The end of the output comes later than that.
func TestSessionOfADeadSupervisorEndsBeforeItsOutput(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGQUIT} {
		w := blockedWriter{t, make(chan struct{})}
		tree, err := Start(program("script"), w)
		if err != nil {
			t.Fatal(err)
		}
		<-w.written
		pipe, err := os.Open(fmt.Sprintf("/proc/%d/fd/1", tree.child.cmd.Process.Pid))
		if err != nil {
			t.Fatal(err)
		}
		defer pipe.Close()
		_ = pipe.SetReadDeadline(time.Now().Add(30 * time.Second))
		_ = tree.child.cmd.Process.Signal(sig)
		if _, err := io.Copy(io.Discard, pipe); err != nil {
			t.Errorf("%v: a descendant is still running: %v", sig, err)
		}
	}
}

func TestMissingProgramIsReported(t *testing.T) {
	tree, out := start(t, Program{Path: filepath.Join(t.TempDir(), "missing"), Args: []string{"missing"}})
	<-tree.Done()
	if got := out.rest(); tree.Err() == nil || !strings.Contains(got, "missing: no such file") {
		t.Errorf("got %v and %q", tree.Err(), got)
	}
}

// Proves rule processes.7.
func TestDaemonEndsWithAKilledCallerThatIsNotRoot(t *testing.T) {
	file, err := os.CreateTemp("", "supervisor-test-")
	if err != nil {
		t.Fatal(err)
	}
	file.Close()
	defer os.Remove(file.Name())
	out, p := newOutput(t), program("caller", file.Name())
	caller := &exec.Cmd{Path: p.Path, Args: p.Args, Stdout: out.writer, Dir: "/"}
	if os.Getuid() == 0 {
		caller.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		_ = os.Chown(file.Name(), nobody, nobody)
	}
	if err := caller.Start(); err != nil {
		t.Fatal(err)
	}
	defer caller.Wait()
	defer caller.Process.Kill()
	out.awaitReady()
	_ = caller.Process.Kill()
	out.rest()
	if _, err := os.Stat(file.Name()); err == nil {
		t.Error("the temporary file remains")
	}
}

func TestProgramCannotReadItsCaller(t *testing.T) {
	p := program("secretive caller")
	caller := &exec.Cmd{Path: p.Path, Args: p.Args, Dir: "/"}
	if os.Getuid() == 0 { // root can read any process
		caller.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	out, err := caller.Output()
	if want := "environ denied: true\nmem denied: true\n"; err != nil || string(out) != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestTreeKnowsTheProgramAndItsSignal(t *testing.T) {
	tree, out := start(t, program("stubborn"))
	out.awaitReady()
	if args, _ := os.ReadFile(procPath(tree.PID(), "cmdline")); !strings.Contains(string(args), "stubborn") {
		t.Fatalf("process %d is %q", tree.PID(), args)
	}
	if tree.Memory() <= 0 {
		t.Error("it has no memory")
	}
	_ = syscall.Kill(tree.PID(), syscall.SIGKILL)
	if <-tree.Done(); tree.Exit() != (Exit{Signal: "SIGKILL"}) {
		t.Errorf("got %+v", tree.Exit())
	}
}

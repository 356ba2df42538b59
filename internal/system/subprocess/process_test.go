//go:build unix

package subprocess

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// The tests run this binary as their child process. CHILD_TEST_MODE selects the child's behavior.
func TestMain(m *testing.M) {
	switch os.Getenv("CHILD_TEST_MODE") {
	case "":
		goleak.VerifyTestMain(m)
	case "obedient":
		fmt.Println("ready at 127.0.0.1:1")
		WaitForParent(context.Background())
	case "stubborn":
		signal.Ignore(syscall.SIGTERM)
		fmt.Println("ready")
		time.Sleep(time.Hour)
	case "failing":
		fmt.Fprintln(os.Stderr, "port 80 is taken")
		os.Exit(3)
	case "middle":
		p, err := new(Group).Start(context.Background(), childCommand("stubborn", true))
		fmt.Println(p.PID(), err)
		time.Sleep(time.Hour)
	case "dev":
		ports := os.Args[slices.Index(os.Args, "--ports-file")+1]
		os.WriteFile(ports+".new", []byte(os.Getenv("CHILD_TEST_PORTS")), 0o600)
		os.Rename(ports+".new", ports)
		fmt.Println("ready")
		WaitForParent(context.Background())
	case "silent":
		bufio.NewReader(os.Stdin).ReadByte()
	}
}

func newGroup(t *testing.T) *Group {
	g := new(Group)
	t.Cleanup(g.Stop)
	return g
}

func childCommand(name string, ready bool) Command {
	return Command{Name: name, Env: []string{"CHILD_TEST_MODE=" + name}, WaitReady: ready}
}

func TestReadyLineAndGracefulStop(t *testing.T) {
	g := newGroup(t)
	p, err := g.Start(t.Context(), childCommand("obedient", true))
	if err != nil {
		t.Fatal(err)
	}
	if p.ReadyLine() != "ready at 127.0.0.1:1" {
		t.Fatalf("line %q", p.ReadyLine())
	}
	g.Stop()
	<-p.Done()
	if err := syscall.Kill(p.PID(), 0); !errors.Is(err, syscall.ESRCH) {
		t.Fatalf("the child still exists: %v", err)
	}
	if _, err := g.Start(t.Context(), childCommand("obedient", true)); !errors.Is(err, ErrStopped) {
		t.Fatalf("start after the end: %v", err)
	}
}

func TestChildThatIgnoresSIGTERMIsKilled(t *testing.T) {
	g := newGroup(t)
	p, err := g.Start(t.Context(), childCommand("stubborn", true))
	if err != nil {
		t.Fatal(err)
	}
	g.Stop()
	if err := syscall.Kill(p.PID(), 0); !errors.Is(err, syscall.ESRCH) {
		t.Fatalf("the child still exists: %v", err)
	}
}

func TestStartErrorIncludesTheOutput(t *testing.T) {
	g := newGroup(t)
	_, err := g.Start(t.Context(), childCommand("failing", true))
	if err == nil || !strings.Contains(err.Error(), "port 80 is taken") || !strings.Contains(err.Error(), "exit status 3") {
		t.Fatalf("error %v", err)
	}
}

func TestStartGivesUpOnASilentChild(t *testing.T) {
	g := newGroup(t)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := g.Start(ctx, childCommand("silent", true)); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("error %v", err)
	}
}

func TestKill(t *testing.T) {
	g := newGroup(t)
	p, err := g.Start(t.Context(), childCommand("stubborn", true))
	if err != nil {
		t.Fatal(err)
	}
	p.Kill()
	<-p.Done()
	p.Kill() // killing an exited process must be harmless
}

// A parent that receives SIGKILL cannot stop its children, so the kernel must kill them.
func TestChildrenDieWithAKilledParent(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux kills a child when its parent dies")
	}
	g := newGroup(t)
	middle, err := g.Start(t.Context(), childCommand("middle", true))
	if err != nil {
		t.Fatal(err)
	}
	var pid int
	if _, err := fmt.Sscanf(middle.ReadyLine(), "%d <nil>", &pid); err != nil {
		t.Fatalf("%q: %v", middle.ReadyLine(), err)
	}
	syscall.Kill(middle.PID(), syscall.SIGKILL)
	<-middle.Done()
	deadline := time.Now().Add(30 * time.Second)
	for isAlive(pid) {
		if time.Now().After(deadline) {
			syscall.Kill(pid, syscall.SIGKILL)
			t.Fatal("the grandchild is still running")
		}
		<-time.After(time.Millisecond)
	}
}

// isAlive reports whether a process exists and is not a zombie.
func isAlive(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

func TestTailKeepsTheEnd(t *testing.T) {
	var tl tailBuffer
	tl.Write([]byte(strings.Repeat("a", tailSize)))
	tl.Write([]byte("the end"))
	if s := tl.String(); len(s) != tailSize || !strings.HasSuffix(s, "the end") {
		t.Fatalf("%d bytes, ends %q", len(s), s[len(s)-10:])
	}
}

func TestStartDevReadsThePorts(t *testing.T) {
	g := newGroup(t)
	t.Setenv("CHILD_TEST_MODE", "dev")
	t.Setenv("CHILD_TEST_PORTS", `{"pid":1,"client":["127.0.0.1:1","[::1]:1"],"tunnel":["127.0.0.1:2"],"tcp":["127.0.0.1:3"],"udp":["127.0.0.1:6"],"admin":["127.0.0.1:4"],"node":["127.0.0.1:5"],"caFile":"ca.pem"}`)
	d, err := g.StartDev(t.Context(), t.TempDir(), "--pprof")
	if err != nil {
		t.Fatal(err)
	}
	if d.Client != "127.0.0.1:1" || d.Tunnel != "127.0.0.1:2" || d.TCP != "127.0.0.1:3" || d.UDP != "127.0.0.1:6" || d.Admin != "127.0.0.1:4" || d.Node != "127.0.0.1:5" || d.CAFile != "ca.pem" {
		t.Fatalf("%+v", d)
	}
	t.Setenv("CHILD_TEST_PORTS", `{"client":["127.0.0.1:1"]}`)
	if _, err := g.StartDev(t.Context(), t.TempDir()); err == nil || !strings.Contains(err.Error(), "has no tunnel address") {
		t.Fatalf("error %v", err)
	}
	t.Setenv("CHILD_TEST_MODE", "failing")
	if _, err := g.StartDev(t.Context(), t.TempDir()); err == nil || !strings.Contains(err.Error(), "port 80 is taken") {
		t.Fatalf("error %v", err)
	}
}

package supervisor

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// testLimit leaves room for the test binary itself, also with the race detector.
const testLimit = 128 * mebibyte

func mustMap(fd, size, protection, flags int) []byte {
	memory, err := unix.Mmap(fd, 0, size, protection, flags)
	if err != nil {
		panic(err)
	}
	return memory
}

func allocate(size, flags int) []byte {
	memory := mustMap(-1, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|flags)
	touch(memory)
	return memory
}

//go:norace
func touch(memory []byte) {
	for i := 0; i < len(memory); i += 4096 {
		memory[i]++
	}
}

// forkWorker starts a process that shares all pages with this one. It writes to own once it can read from the descriptor gate.
//
//go:norace
//go:nosplit
func forkWorker(gate int, own []byte) {
	if pid, _, _ := syscall.RawSyscall(unix.SYS_CLONE, uintptr(unix.SIGCHLD), 0, 0); pid != 0 {
		return
	}
	if own != nil {
		_, _, _ = syscall.RawSyscall(unix.SYS_READ, uintptr(gate), uintptr(unsafe.Pointer(&own[0])), 1)
		for i := 0; i < len(own); i += 4096 {
			own[i]++
		}
	}
	for {
		_, _, _ = syscall.RawSyscall6(unix.SYS_PPOLL, 0, 0, 0, 0, 0, 0)
	}
}

// playMemory has the roles of this file. None takes more than 400 MiB, even if nothing stops it.
func playMemory(role string) {
	switch role {
	case "hog":
		allocate(2*testLimit, unix.MAP_PRIVATE)
	case "shared hog":
		allocate(2*testLimit, unix.MAP_SHARED)
	case "half":
		allocate(testLimit*6/10, unix.MAP_PRIVATE)
	case "halves":
		spawn("half")
		spawn("half")
	case "hog's daemon":
		spawn("hog")
		syscall.Exit(0)
	case "writing workers": // no resident size changes when they write
		memory := allocate(testLimit/2, unix.MAP_PRIVATE)
		var gate [2]int
		_ = unix.Pipe(gate[:])
		for range 3 {
			forkWorker(gate[0], memory)
		}
		time.Sleep(3 * minCheckInterval) // lets the watch see them before
		_, _ = unix.Write(gate[1], []byte("123"))
	case "innocent":
		playInnocent()
	}
}

func playInnocent() {
	allocate(testLimit/2, unix.MAP_PRIVATE)
	mustMap(-1, 1<<30, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	for range 5 {
		forkWorker(0, nil)
	}
	if file, err := os.Open(os.Args[3]); err == nil {
		mustMap(int(file.Fd()), 2*testLimit, unix.PROT_READ, unix.MAP_SHARED|unix.MAP_POPULATE)
	}
	for range 50 {
		go func() {
			runtime.LockOSThread()
			select {}
		}()
	}
	for began := time.Now(); time.Since(began) < 10*minCheckInterval; { // os/exec uses vfork
		_ = exec.Command("/bin/true").Run()
		_ = unix.Munmap(allocate(mebibyte, unix.MAP_PRIVATE))
	}
	fmt.Println("ready")
}

func limited(role ...string) Program {
	p := program(role...)
	p.MemoryLimit = testLimit
	return p
}

func TestTreeIsKilledAboveItsMemoryLimit(t *testing.T) {
	for _, role := range [][]string{{"hog"}, {"shared hog"}, {"halves"}, {"parent", "hog's daemon"}, {"writing workers"}} {
		t.Run(role[len(role)-1], func(t *testing.T) {
			tree, out := start(t, limited(role...))
			out.rest()
			<-tree.Done()
			exit := tree.Exit()
			if exit.Memory <= testLimit || exit.MemoryLimit != testLimit || !strings.Contains(exit.Error(), "limit is 128.0 MiB") {
				t.Errorf("got %#v", exit)
			}
		})
	}
}

func TestReservationsSharedPagesFilesAndThreadsExceedNoLimit(t *testing.T) {
	file := filepath.Join(t.TempDir(), "level")
	var system unix.Statfs_t
	if _ = unix.Statfs(filepath.Dir(file), &system); system.Type != unix.TMPFS_MAGIC { // there, a file is memory
		_ = os.WriteFile(file, nil, 0o600)
		_ = os.Truncate(file, 2*testLimit)
	}
	tree, out := start(t, limited("innocent", file))
	out.awaitReady()
	if memory := tree.Memory(); memory < testLimit/2 || memory > testLimit {
		t.Errorf("measured %d MiB", memory/mebibyte)
	}
	if tree.Stop(0); tree.Exit().IsOutOfMemory() {
		t.Error(tree.Err())
	}
}

func TestNameOfAProcessCannotChangeItsStat(t *testing.T) {
	s, ok := parseStat(7, []byte("7 (a) Z 1 (b)) S 5 7 4 0 -1 0 100 0 2 0 0 0 0 0 20 0 1 0 9 4096 33 0\n"))
	if want := (processStat{pid: 7, parent: 5, session: 4, faults: 102, resident: 33}); !ok || s != want {
		t.Errorf("got %+v", s)
	}
}

func TestKernelPrefersTheProgramToItsSupervisorAndCaller(t *testing.T) {
	tree, out := start(t, program("stubborn"))
	out.awaitReady()
	score := func(pid int) int {
		text, _ := os.ReadFile(procPath(pid, "oom_score_adj"))
		n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		return n
	}
	caller, supervisor, program := score(os.Getpid()), score(tree.child.cmd.Process.Pid), score(tree.PID())
	if supervisor != caller || program != min(caller+500, 1000) {
		t.Errorf("the caller has %d, the supervisor %d, and the program %d", caller, supervisor, program)
	}
}

// A file stands in for the kernel's counter, because a real kill needs a control group with a memory limit.
func TestOnlyAKillThatTheKernelHasCountedIsAnOOMKill(t *testing.T) {
	counter, original := filepath.Join(t.TempDir(), "memory.events"), oomCounter
	oomCounter = func() string { return counter }
	defer func() { oomCounter = original }()
	for _, c := range []struct {
		kills  int
		signal syscall.Signal // 0 for Stop
		want   bool
	}{{4, unix.SIGKILL, true}, {3, unix.SIGKILL, false}, {4, unix.SIGHUP, false}, {4, 0, false}} {
		_ = os.WriteFile(counter, []byte("oom 9\noom_kill 3\n"), 0o600)
		tree, out := start(t, program("stubborn"))
		out.awaitReady()
		_ = os.WriteFile(counter, fmt.Appendf(nil, "oom 9\noom_kill %d\n", c.kills), 0o600)
		if c.signal == 0 {
			tree.Stop(0)
		} else {
			_ = unix.Kill(tree.PID(), c.signal)
		}
		if <-tree.Done(); tree.Exit().IsOOMKill != c.want {
			t.Errorf("%+v: got %v", c, tree.Err())
		}
	}
}

// BenchmarkWatchOf200Trees reports the share of one core that the caller spends on checking idle trees.
func BenchmarkWatchOf200Trees(b *testing.B) {
	for _, limit := range []int64{testLimit, 1024 * mebibyte} {
		b.Run(fmt.Sprint(limit/mebibyte, "MiB"), func(b *testing.B) {
			for range 200 {
				tree, err := Start(Program{Path: "/bin/sleep", Args: []string{"sleep", "600"}, MemoryLimit: limit}, os.Stderr)
				if err != nil {
					b.Fatal(err)
				}
				context.AfterFunc(b.Context(), func() { tree.Stop(0) })
				b.Cleanup(func() { <-tree.Done() })
			}
			var before, after unix.Rusage
			_ = unix.Getrusage(unix.RUSAGE_SELF, &before)
			for b.Loop() {
				time.Sleep(time.Second)
			}
			_ = unix.Getrusage(unix.RUSAGE_SELF, &after)
			used := after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
			b.ReportMetric(100*float64(used)/float64(b.Elapsed()), "%core")
		})
	}
}

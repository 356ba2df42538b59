package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

// ticksPerSecond is USER_HZ, the unit of CPU times in /proc.
const ticksPerSecond = 100

// usage is the total CPU time, the context switches and the current resident memory of a set of processes.
type usage struct {
	cpuSeconds  float64
	memoryBytes float64
	switches    float64 // voluntary and involuntary, of the threads that still exist
}

// readUsage returns the combined CPU time, context switches and memory of the server's processes. It reads /proc for local processes. For a
// remote node, it reads only CPU time and memory from the metrics endpoint, or returns zeros if there is no admin URL.
func (s *server) readUsage(ctx context.Context) (usage, error) {
	var u usage
	for _, pid := range s.pids {
		u.addProcess(strconv.Itoa(pid))
	}
	if len(s.pids) > 0 || len(s.adminURLs) == 0 {
		return u, nil
	}
	metrics, err := subprocess.Get(ctx, s.adminURLs[0]+"/metrics")
	u.cpuSeconds = numberAfter(metrics, "\nprocess_cpu_seconds_total ")
	u.memoryBytes = numberAfter(metrics, "\nprocess_resident_memory_bytes ")
	return u, err
}

// addProcess adds the usage of a process and its descendants, such as nginx workers, to u. It adds nothing if the process
// has exited or the system has no /proc.
func (u *usage) addProcess(pid string) {
	id, _ := strconv.Atoi(pid) // 0 for "self"
	u.cpuSeconds += cpuTime(id).Seconds()
	status, _ := os.ReadFile("/proc/" + pid + "/status")
	u.memoryBytes += numberAfter(status, "\nVmRSS:") * 1024

	threads, _ := filepath.Glob("/proc/" + pid + "/task/*")
	for _, thread := range threads {
		status, _ := os.ReadFile(thread + "/status")
		u.switches += numberAfter(status, "\nvoluntary_ctxt_switches:") + numberAfter(status, "\nnonvoluntary_ctxt_switches:")
		children, _ := os.ReadFile(thread + "/children")
		for child := range strings.FieldsSeq(string(children)) {
			u.addProcess(child)
		}
	}
}

// ownSeconds returns the CPU time of this process and its descendants, including the children that have exited.
func ownSeconds() float64 {
	var own usage
	own.addProcess("self")
	stat, _ := os.ReadFile("/proc/self/stat")
	const exitedUser, exitedSystem = 13, 14 // cutime and cstime, counted from the end of the program's name
	return own.cpuSeconds + sumFields(stat[bytes.LastIndexByte(stat, ')')+1:], exitedUser, exitedSystem)/ticksPerSecond
}

// trackOtherLoad returns a function that computes sample.OtherLoad: the fraction of the machine's CPU time since this call that neither
// this process nor its descendants have used, and that was not idle.
func trackOtherLoad() func() float64 {
	return trackLoad(func() float64 { return busySeconds() - ownSeconds() })
}

// busySeconds returns the time for which the machine's CPUs have not been idle.
func busySeconds() float64 {
	stat, _ := os.ReadFile("/proc/stat")
	const user, nice, system, irq, softirq, steal = 1, 2, 3, 6, 7, 8
	return sumFields(stat, user, nice, system, irq, softirq, steal) / ticksPerSecond
}

// trackLoad returns a function that computes the growth of cpuSeconds since this call, as a fraction from 0 to 1 of the time that all CPUs
// had available meanwhile.
func trackLoad(cpuSeconds func() float64) func() float64 {
	start, before := time.Now(), cpuSeconds()
	return func() float64 {
		available := time.Since(start).Seconds() * float64(runtime.NumCPU())
		return min(max((cpuSeconds()-before)/available, 0), 1)
	}
}

// sumFields adds up the whitespace-separated numbers at the given indexes. Missing fields count as zero.
func sumFields(text []byte, indexes ...int) float64 {
	fields := strings.Fields(string(text))
	sum := 0.0
	for _, i := range indexes {
		if i < len(fields) {
			n, _ := strconv.ParseFloat(fields[i], 64)
			sum += n
		}
	}
	return sum
}

func numberAfter(text []byte, label string) float64 {
	_, rest, _ := bytes.Cut(text, []byte(label))
	return sumFields(rest, 0)
}

// writeProfiles profiles the CPU of each Go process in s for d, but at least one second, and saves the profiles in dir.
func (s *server) writeProfiles(ctx context.Context, dir string, d time.Duration) error {
	return s.saveProfiles(ctx, dir, fmt.Sprintf("profile?seconds=%.0f", max(d.Seconds(), 1)))
}

// saveProfiles fetches a path below /debug/pprof from each Go process in s, and saves the responses in dir.
func (s *server) saveProfiles(ctx context.Context, dir, path string) error {
	prefix := strings.NewReplacer(",", "", ":", "", " ", "-").Replace(s.name)
	return runParallel(ctx, len(s.adminURLs), func(ctx context.Context, i int) error {
		profile, err := subprocess.Get(ctx, s.adminURLs[i]+"/debug/pprof/"+path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s.%d.pprof", prefix, i+1)), profile, 0o644)
	})
}

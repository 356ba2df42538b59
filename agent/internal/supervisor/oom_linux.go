package supervisor

import (
	"context"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// This file makes the kernel's OOM killer prefer a room's program to the agent, and detects whether that killer has struck.

const (
	oomScoreFile = "/proc/self/oom_score_adj"
	// oomScoreRaise makes a program look larger than its caller to the OOM killer, by half of the memory. With the maximum score, the
	// kernel would kill one innocent program after another while an unrelated process fills the machine.
	oomScoreRaise = 500
	maxOOMScore   = 1000
	// oomSampleInterval is the time between two readings of the count of OOM kills. A kill is remembered for at least that long, because a
	// large program takes seconds to die.
	oomSampleInterval = 5 * time.Second
)

// raiseOOMScore raises the OOM score of this process by oomScoreRaise, up to maxOOMScore, so that a child inherits the score from its
// first instruction on. It returns a function that restores the old score. Neither raising nor undoing needs a privilege.
func raiseOOMScore() (undo func(), err error) {
	old, err := os.ReadFile(oomScoreFile)
	if err != nil {
		return func() {}, err
	}
	score, _ := strconv.Atoi(strings.TrimSpace(string(old)))
	err = os.WriteFile(oomScoreFile, []byte(strconv.Itoa(min(score+oomScoreRaise, maxOOMScore))), 0)
	return func() { _ = os.WriteFile(oomScoreFile, old, 0) }, err
}

// cgroupFile returns the path of the named file in this process's control group for a controller, or "" if there is no such group. The
// controller is empty for version 2.
func cgroupFile(controller, name string) string {
	groups, _ := os.ReadFile("/proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); len(fields) == 3 && fields[1] == controller {
			return path.Join("/sys/fs/cgroup", controller, fields[2], name)
		}
	}
	return ""
}

// oomCounter returns the path of the file that counts OOM kills: the control group's if it is readable, and otherwise the machine's.
var oomCounter = sync.OnceValue(func() string {
	for _, file := range []string{cgroupFile("", "memory.events"), cgroupFile("memory", "memory.oom_control")} {
		if _, ok := readOOMKills(file); ok {
			return file
		}
	}
	return "/proc/vmstat"
})

func readOOMKills(file string) (count int, ok bool) {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if number, ok := strings.CutPrefix(line, "oom_kill "); ok {
			count, err := strconv.Atoi(strings.TrimSpace(number))
			return count, err == nil
		}
	}
	return 0, false
}

// watchOOMKills returns a function that samples the kernel's count of OOM kills until ctx ends. The function then reports whether the count
// has risen since the last sample but one. It cannot tell which process was killed. Only the kernel's log says that, and reading the log
// needs a privilege.
func watchOOMKills() func(ctx context.Context) bool {
	file := oomCounter()
	latest, canCount := readOOMKills(file)
	return func(ctx context.Context) bool {
		earlier := latest
		for canCount && chans.Sleep(ctx, oomSampleInterval) {
			if count, ok := readOOMKills(file); ok {
				earlier, latest = latest, count
			}
		}
		count, _ := readOOMKills(file)
		return canCount && count > earlier
	}
}

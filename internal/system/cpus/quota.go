package cpus

import (
	"fmt"
	"math"
	"os"
	"path"
	"slices"
	"strings"
)

// readQuota returns the lowest CPU quota, in cores, of the process's cgroup and its ancestors, or infinity. Go knows the quota too, but
// reports it only rounded up, and never below 2. The paths are relative to root, which tests can replace.
func readQuota(root string) float64 {
	lowest := math.Inf(1)
	groups, _ := os.ReadFile(path.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		switch controllers, group := fields[1], fields[2]; {
		case controllers == "": // version 2
			lowest = min(lowest, lowestQuota(path.Join(root, "sys/fs/cgroup"), group, "cpu.max"))
		case slices.Contains(strings.Split(controllers, ","), "cpu"):
			lowest = min(lowest, lowestQuota(path.Join(root, "sys/fs/cgroup/cpu"), group, "cpu.cfs_quota_us", "cpu.cfs_period_us"))
		}
	}
	return lowest
}

// lowestQuota returns the lowest CPU quota, in cores, of a cgroup and its ancestors, or infinity if none has one. It goes up to the
// mount, where a container finds its own cgroup. The named files of each cgroup have a quota and then a period.
func lowestQuota(mount, group string, files ...string) float64 {
	var text string
	for _, file := range files {
		content, _ := os.ReadFile(path.Join(mount, group, file))
		text += string(content)
	}

	lowest := math.Inf(1)
	var quota, period float64
	if _, err := fmt.Sscan(text, &quota, &period); err == nil && quota > 0 && period > 0 {
		lowest = quota / period
	}

	if parent := path.Dir(group); parent != group {
		return min(lowest, lowestQuota(mount, parent, files...))
	}
	return lowest
}

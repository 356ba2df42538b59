package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	// quotaPeriod is the period of a CPU quota in microseconds, as in Docker and Kubernetes.
	quotaPeriod = 100_000
	// minQuota is the smallest CPU quota that the kernel accepts, as a fraction of one CPU: a millisecond per quotaPeriod.
	minQuota   = 0.01
	cgroupRoot = "/sys/fs/cgroup"
)

// reserveCPU moves this process and its later children off the first CPU that they may use, and returns a command prefix that confines a
// program to that CPU. It needs Linux, taskset and at least two CPUs.
func reserveCPU(ctx context.Context) (launcher []string, err error) {
	cpus := allowedCPUs()
	if len(cpus) < 2 {
		return nil, errors.New("reserve a CPU for the node: this needs Linux and two CPUs")
	}
	others := strings.Join(cpus[1:], ",")
	out, err := exec.CommandContext(ctx, "taskset", "--all-tasks", "--pid", "--cpu-list", others, fmt.Sprint(os.Getpid())).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("reserve a CPU for the node with taskset of util-linux: %w: %s", err, out)
	}
	return []string{"taskset", "--cpu-list", cpus[0]}, nil
}

// cgroup is the directory of a control group.
type cgroup string

// newCgroup creates a control group that is limited to the given number of CPUs. It supports cgroups v1 and v2.
func newCgroup(cpus float64) (cgroup, error) {
	quota := int(cpus * quotaPeriod)
	parent, file, value := cgroupRoot, "cpu.max", fmt.Sprint(quota, quotaPeriod)
	if _, err := os.Stat(cgroupRoot + "/cgroup.controllers"); err != nil {
		parent, file, value = cgroupRoot+"/cpu", "cpu.cfs_quota_us", fmt.Sprint(quota) // its default period is quotaPeriod
	}

	dir, err := os.MkdirTemp(parent, "trunkline-bench-")
	if err == nil {
		if err = os.WriteFile(filepath.Join(dir, file), []byte(value), 0o644); err == nil {
			return cgroup(dir), nil
		}
		err = errors.Join(err, cgroup(dir).remove())
	}
	return "", fmt.Errorf("create a cgroup: %w; --quota needs Linux, root, and a writable %s with the cpu controller", err, cgroupRoot)
}

// launcher returns a command prefix that runs a program inside the control group. It enters the group before the program starts, because
// Go reads the CPU quota at startup.
func (g cgroup) launcher() []string {
	return []string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(string(g), "cgroup.procs")}
}

// remove deletes the control group's directory. It fails while a process is in the group.
func (g cgroup) remove() error { return os.Remove(string(g)) }

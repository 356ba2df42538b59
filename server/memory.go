package server

import (
	"bytes"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
)

// minBufferMemory is the lower bound for the default --buffer-memory. It also applies if the memory limit is unknown.
const minBufferMemory = 128 << 20

// bufferMemory returns --buffer-memory in bytes. The default is a quarter of the process's memory limit, but at least
// minBufferMemory.
func (s *Config) bufferMemory() int64 {
	if s.BufferMemory > 0 {
		return int64(s.BufferMemory)
	}
	return max(memoryLimit("/")/4, minBufferMemory)
}

// memoryLimit returns the minimum of GOMEMLIMIT, physical memory and the cgroup limits, or 0 if all are unknown. It resolves
// /proc and /sys relative to root, which tests can replace.
func memoryLimit(root string) int64 {
	// A negative argument only reads the runtime's limit, which is math.MaxInt64 without GOMEMLIMIT.
	limit := debug.SetMemoryLimit(-1)

	// Read the limits of cgroup v2 and v1 at the root, and that of the process's own v2 group, which is on the line "0::PATH".
	files := []string{"sys/fs/cgroup/memory.max", "sys/fs/cgroup/memory/memory.limit_in_bytes"}
	own, _ := os.ReadFile(path.Join(root, "proc/self/cgroup"))
	if _, group, ok := bytes.Cut(own, []byte("0::")); ok {
		group, _, _ = bytes.Cut(group, []byte("\n"))
		files = append(files, path.Join("sys/fs/cgroup", string(group), "memory.max"))
	}
	for _, file := range files {
		text, _ := os.ReadFile(path.Join(root, file))
		if n, err := strconv.ParseInt(string(bytes.TrimSpace(text)), 10, 64); err == nil && n > 0 {
			limit = min(limit, n)
		}
	}

	info, _ := os.ReadFile(path.Join(root, "proc/meminfo"))
	if fields := bytes.Fields(info); len(fields) > 1 && string(fields[0]) == "MemTotal:" {
		if n, err := strconv.ParseInt(string(fields[1]), 10, 64); err == nil {
			limit = min(limit, n<<10)
		}
	}

	if limit == math.MaxInt64 {
		return 0
	}
	return limit
}

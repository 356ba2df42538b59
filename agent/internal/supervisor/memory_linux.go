package supervisor

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file measures the memory that the kernel cannot take back from a tree: anonymous and shared memory, resident or swapped.
// Reservations, mapped files and the page cache do not count, and a page that several processes share counts once.

// measure returns the bytes of anonymous, shared and swapped memory that the processes use together, with each shared page counted once.
// Its time grows with their memory, because the kernel walks the page tables.
func measure(pids []int) int64 {
	// Add up the proportional shares (PSS) of the processes. The kernel may report no such share for some processes. Those may all use the
	// same pages, so only the largest of them counts, with its whole size. The result is that size or the sum, whichever is larger.
	var shares, largestWhole int64
	for _, pid := range pids {
		if s, ok := readStat(pid); !ok || usesMemoryOf(pid, s.parent) {
			continue
		}

		sizes := readSizes(procPath(pid, "smaps_rollup"))
		if anonymous, ok := sizes["Pss_Anon"]; ok {
			shares += max(anonymous-sizes["LazyFree"], 0) + sizes["Pss_Shmem"] + sizes["SwapPss"]
		} else {
			largestWhole = max(largestWhole, measureWhole(pid))
		}
	}
	return max(shares, largestWhole)
}

func measureWhole(pid int) int64 {
	sizes := readSizes(procPath(pid, "status"))
	if anonymous, ok := sizes["RssAnon"]; ok {
		return anonymous + sizes["RssShmem"] + sizes["VmSwap"]
	}
	return readSizes(procPath(pid, "smaps"))["Anonymous"]
}

// usesMemoryOf reports whether pid is between vfork and exec, when /proc shows its parent's memory as its own.
func usesMemoryOf(pid, parent int) bool {
	const kcmpVM = 1
	order, _, errno := unix.Syscall6(unix.SYS_KCMP, uintptr(pid), uintptr(parent), kcmpVM, 0, 0, 0)
	return errno == 0 && order == 0
}

// readSizes reads a file of /proc, and adds up its lines of the form "Name: 12 kB" by their names, in bytes. It returns an empty map for a
// file that cannot be read.
func readSizes(path string) map[string]int64 {
	text, _ := os.ReadFile(path)
	sizes := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, ":")
		if number, ok := strings.CutSuffix(value, " kB\n"); ok {
			n, _ := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
			sizes[name] += n << 10
		}
	}
	return sizes
}

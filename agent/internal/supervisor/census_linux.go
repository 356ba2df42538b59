package supervisor

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// listingAge is how long one listing of /proc is reused for all process trees.
	listingAge = 50 * time.Millisecond
	// lineageAge is how long the census trusts a process's recorded parent. That is limited, because a PID may pass to a new process.
	lineageAge = 10 * time.Second
)

// processStat has the fields of /proc/PID/stat that place a process in its tree, and that show the growth of its memory.
type processStat struct {
	pid, parent, session int
	isZombie             bool
	faults               int64 // since its start
	resident             int64 // pages, including shared ones and mapped files
}

// readStat returns a process's parent, session, zombie state, page faults and resident size from /proc, or false if it has ended.
func readStat(pid int) (s processStat, ok bool) {
	var buf [1024]byte
	fd, err := unix.Open(procPath(pid, "stat"), unix.O_RDONLY|unix.O_CLOEXEC, 0) // os.ReadFile takes three times as many system calls
	if err != nil {
		return s, false
	}
	defer unix.Close(fd)
	n, _ := unix.Read(fd, buf[:])
	return parseStat(pid, buf[:max(n, 0)])
}

func parseStat(pid int, line []byte) (s processStat, ok bool) {
	const firstField = 3 // in the numbering of proc_pid_stat(5). The name before it may have spaces and parentheses.
	fields := bytes.Fields(line[bytes.LastIndexByte(line, ')')+1:])
	if len(fields) <= 24-firstField {
		return s, false
	}

	field := func(number int) int64 {
		n, _ := strconv.ParseInt(string(fields[number-firstField]), 10, 64)
		return n
	}
	return processStat{
		pid: pid, isZombie: fields[0][0] == 'Z', parent: int(field(4)), session: int(field(6)),
		faults: field(10) + field(12), resident: field(24),
	}, true
}

func procPath(pid int, file string) string { return "/proc/" + strconv.Itoa(pid) + "/" + file }

func allProcesses() (pids []int) {
	if !hasProc() {
		return nil
	}

	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()

	names, _ := dir.Readdirnames(0)
	for _, name := range names {
		if name[0] >= '0' && name[0] <= '9' {
			pid, _ := strconv.Atoi(name)
			pids = append(pids, pid)
		}
	}
	return pids
}

// census caches the parent and the session of each of the machine's processes, in order to find a process's descendants. An update lists
// /proc, and reads only the processes that are new or have lost their parent, except that it reads all of them after lineageAge. It is safe
// for concurrent use.
type census struct {
	mu       sync.Mutex
	listedAt time.Time
	readAt   time.Time           // when all processes were last read
	stats    map[int]processStat // by PID; only the parents and sessions are up to date
	children map[int][]int
	strays   map[int][]int // by session, the processes whose parent is in another session, like orphans without a subreaper
}

// machine is the census that all process trees share.
var machine census

// descendants returns the PIDs of all processes below a supervisor, including orphans that are still in its session. It first updates
// the census if that is older than listingAge.
func (c *census) descendants(supervisor int) []int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.listedAt) > listingAge {
		c.update()
	}

	found := map[int]bool{}
	for pids := slices.Concat(c.children[supervisor], c.strays[supervisor]); len(pids) > 0; pids = pids[1:] {
		if pid := pids[0]; !found[pid] && pid != supervisor {
			found[pid] = true
			pids = append(pids, c.children[pid]...)
		}
	}
	return slices.Collect(maps.Keys(found))
}

// forget marks the census as outdated, so that the next call of descendants lists /proc and reads all processes again.
func (c *census) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listedAt = time.Time{}
	c.readAt = time.Time{}
}

func (c *census) update() {
	if time.Since(c.readAt) > lineageAge {
		// Read all processes again, because a cached PID may have passed to a new process.
		c.stats = nil
		c.readAt = time.Now()
	}

	pids := allProcesses()
	slices.Sort(pids)
	stats := make(map[int]processStat, len(pids))
	c.children = make(map[int][]int, len(c.children))
	for _, pid := range pids {
		s, ok := c.stats[pid]
		// Read only a process that is new, or whose cached parent has ended, because the kernel has then given it another parent.
		if _, hasParent := slices.BinarySearch(pids, s.parent); !ok || !hasParent && s.parent != 0 {
			s, ok = readStat(pid)
		}
		if ok {
			stats[pid] = s
			c.children[s.parent] = append(c.children[s.parent], pid)
		}
	}

	c.strays = make(map[int][]int, len(c.strays))
	for pid, s := range stats {
		if pid != s.session && stats[s.parent].session != s.session {
			c.strays[s.session] = append(c.strays[s.session], pid)
		}
	}

	c.stats = stats
	c.listedAt = time.Now()
}

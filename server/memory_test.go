package server

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMemoryLimit(t *testing.T) {
	root := t.TempDir()
	writeFile := func(name, text string) {
		t.Helper()
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(what string, want int64) {
		t.Helper()
		if got := memoryLimit(root); got != want {
			t.Errorf("%s: %d, want %d", what, got, want)
		}
	}
	expect("nothing is known", 0)
	writeFile("proc/meminfo", "MemTotal:       8000000 kB\nMemFree:  1 kB\n")
	expect("a machine", 8000000<<10)
	writeFile("sys/fs/cgroup/memory.max", "max\n")
	expect("a container without a limit", 8000000<<10)
	writeFile("sys/fs/cgroup/memory.max", "2000000000\n")
	expect("a container", 2000000000)
	writeFile("proc/self/cgroup", "0::/system.slice/trunkline.service\n")
	writeFile("sys/fs/cgroup/system.slice/trunkline.service/memory.max", "1000000000\n")
	expect("a service", 1000000000)
	if n := (&Config{BufferMemory: 5 << 20}).bufferMemory(); n != 5<<20 {
		t.Errorf("--buffer-memory is %d", n)
	}
	if n := (&Config{}).bufferMemory(); n < minBufferMemory {
		t.Errorf("by default %d", n)
	}
}

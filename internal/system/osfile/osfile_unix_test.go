//go:build unix

package osfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Between fork and exec, a child process shares all of its parent's file descriptors. The test simulates this with dup.
func TestUnlockedFileCanBeLockedWhileAChildHasItOpen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	lock := func() *os.File {
		t.Helper()
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		if locked, err := Lock(f); !locked || err != nil {
			t.Fatalf("locked: %v, %v", locked, err)
		}
		return f
	}
	f := lock()
	child, err := syscall.Dup(int(f.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(child)
	Unlock(f)
	f.Close()
	lock().Close()
}

package supervisor

import (
	"fmt"
	"os"
	"syscall"
)

const mebibyte = 1 << 20

// Exit says how a program has ended: its exit status or signal, and whether it was killed for its use of memory. It is also an error,
// whose message contains no text that the program controls.
type Exit struct {
	Status int    // 0 if Signal is set
	Signal string // such as "SIGSEGV", or empty if the program has exited
	// Memory is the measured usage for which the Tree killed the program, and MemoryLimit is the limit. Otherwise both are 0.
	Memory, MemoryLimit int64
	// IsOOMKill is set if the kernel has killed the program for lack of memory, as far as that can be known.
	IsOOMKill bool
}

// IsOutOfMemory reports whether the program was killed for exceeding its memory limit, or by the kernel for lack of memory.
func (e Exit) IsOutOfMemory() bool { return e.MemoryLimit > 0 || e.IsOOMKill }

// isKill reports whether SIGKILL ended the program. That includes the exit status with which a shell reports its child's SIGKILL.
func (e Exit) isKill() bool { return e.Signal == "SIGKILL" || e.Status == 128+int(syscall.SIGKILL) }

func (e Exit) Error() string {
	switch {
	case e.MemoryLimit > 0:
		return fmt.Sprintf("out of memory: it used %.1f MiB, and its limit is %.1f MiB", float64(e.Memory)/mebibyte, float64(e.MemoryLimit)/mebibyte)
	case e.IsOOMKill:
		return "out of memory: the kernel has killed it"
	case e.Signal != "":
		return "signal " + e.Signal
	}
	return fmt.Sprint("exit status ", e.Status)
}

func exitOfState(state *os.ProcessState) Exit {
	if state == nil { // another part of the calling program has collected the status
		return Exit{Status: -1}
	}
	return exitOf(state.Sys().(syscall.WaitStatus))
}

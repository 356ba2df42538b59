package pipe

import (
	"os"
	"runtime"
	"sync"
	"syscall"
)

// Yield lets other goroutines run, including goroutines that have just received network input.
//
// runtime.Gosched is insufficient, because a busy runtime polls the network only every 10 ms. Yield writes a byte to an OS
// pipe and waits until the network poller reports the pipe as readable.
func Yield() {
	if p := yieldPipe(); p != nil {
		written := false
		_ = p.in.Read(func(fd uintptr) bool {
			if written {
				_, _ = readPipe(int(fd), p.b[:])
				return true
			}
			_, err := p.out.Write(p.b[:])
			written = true
			return err != nil
		})
	}
	runtime.Gosched() // the poll may have woken this goroutine before the other readers
}

type selfPipe struct {
	in  syscall.RawConn
	out *os.File
	b   [1]byte // guarded by in.Read, which runs one callback at a time
}

// yieldPipe returns the OS pipe for Yield, or nil if no pipe can be opened.
var yieldPipe = sync.OnceValue(func() *selfPipe {
	if !rawSockets {
		return nil
	}
	in, out, err := os.Pipe()
	if err != nil {
		return nil
	}
	raw, err := in.SyscallConn()
	if err != nil {
		return nil
	}
	return &selfPipe{in: raw, out: out}
})

package bubble

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

var lastPID atomic.Int64

// program stands for a process. It is a harness.Program to the test, and a harness.System to the role that it runs.
type program struct {
	pid     int
	sockets *memnet.Process
	log     *os.File
	onEvent func(harness.Event) // may be nil
	cutDisk func()              // may be nil

	ctx    context.Context
	cancel context.CancelFunc

	exiting sync.Once
	done    chan struct{}
	err     error // set before done is closed

	mu       sync.Mutex
	handlers map[syscall.Signal]chan<- os.Signal
}

// exitStatus is -1 after a signal, as in exec.ExitError.
type exitStatus int

func (s exitStatus) ExitCode() int { return int(s) }
func (s exitStatus) Error() string { return fmt.Sprint("exit status ", int(s)) }

func newProgram(host *memnet.Host, log *os.File) *program {
	p := &program{
		pid: int(lastPID.Add(1)), sockets: host.NewProcess(), log: log,
		done: make(chan struct{}), handlers: map[syscall.Signal]chan<- os.Signal{},
	}
	p.ctx, p.cancel = context.WithCancel(fakenet.WithHost(context.Background(), p.sockets))
	return p
}

// finish takes the result of the program's main function.
func (p *program) finish(err error) {
	if err == nil {
		p.Exit(0)
		return
	}
	fmt.Fprintln(p.log, err)
	p.Exit(1)
}

// Exit cancels the context last, so that the shutdown of the goroutines reaches no peer.
func (p *program) Exit(status int) {
	settle() // goroutines then have finished the writes that a real socket or file takes at once
	p.exiting.Do(func() {
		if p.cutDisk != nil {
			p.cutDisk()
		}
		p.sockets.Kill()
		_ = p.log.Close()
		if status != 0 {
			p.err = exitStatus(status)
		}
		close(p.done)
		p.cancel()
	})
}

func (p *program) Signal(s syscall.Signal) {
	p.mu.Lock()
	handler := p.handlers[s]
	p.mu.Unlock()

	switch {
	case s == syscall.SIGSTOP:
		panic("goroutines cannot be paused; run this test with processes")
	case handler != nil:
		chans.TrySend(handler, os.Signal(s))
	default:
		p.Exit(-1)
	}
}

func (p *program) Notify(handler chan<- os.Signal, s syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers[s] = handler
}

func (p *program) Emit(e harness.Event) {
	if p.onEvent != nil && p.Running() {
		e.At = time.Now().UnixNano()
		p.onEvent(e)
	}
}

func (p *program) Wait() error {
	<-p.done
	return p.err
}

func (p *program) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	return p.sockets.Dial(ctx, address)
}

func (p *program) PID() int                 { return p.pid }
func (p *program) Done() <-chan struct{}    { return p.done }
func (p *program) Running() bool            { return !chans.IsClosed(p.done) }
func (p *program) Terminate()               { p.Signal(syscall.SIGTERM) }
func (p *program) Context() context.Context { return p.ctx }
func (p *program) Log() *slog.Logger        { return slog.New(slog.NewTextHandler(p.log, nil)) }

package harness

import (
	"context"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

// PortableRole is a Role that can also run in fake time, because it reaches the operating system only through a System. Its Run is
// RunOn(ThisProcess).
type PortableRole interface {
	Role
	RunOn(System) error
}

// System is the process in which a role runs.
type System interface {
	// Context ends when the process is killed. A backend of the Go SDK gets its network from it.
	Context() context.Context
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// Emit is like the function [Emit].
	Emit(Event)
	// Notify is like [signal.Notify].
	Notify(chan<- os.Signal, syscall.Signal)
	// Signal sends a signal to the process itself.
	Signal(syscall.Signal)
	// Exit ends the process. In fake time it returns, but nothing that the caller does afterwards has an effect.
	Exit(status int)
	PID() int
	Log() *slog.Logger
}

// ThisProcess is the real process of the caller.
var ThisProcess System = thisProcess{}

type thisProcess struct{}

func (thisProcess) Context() context.Context                    { return context.Background() }
func (thisProcess) Emit(e Event)                                { Emit(e) }
func (thisProcess) Notify(c chan<- os.Signal, s syscall.Signal) { signal.Notify(c, s) }
func (thisProcess) Signal(s syscall.Signal)                     { _ = syscall.Kill(os.Getpid(), s) }
func (thisProcess) Exit(status int)                             { os.Exit(status) }
func (thisProcess) PID() int                                    { return os.Getpid() }
func (thisProcess) Log() *slog.Logger                           { return slog.New(slog.NewTextHandler(os.Stderr, nil)) }

func (thisProcess) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return fakenet.Dialer(0).DialContext(ctx, network, address)
}

// UntilSignal returns a context that ends with that of sys, or when the process gets the signal.
func UntilSignal(sys System, s syscall.Signal) context.Context {
	signals := make(chan os.Signal, 1)
	sys.Notify(signals, s)
	ctx, cancel := context.WithCancel(sys.Context())
	go func() {
		defer cancel()
		select {
		case <-signals:
		case <-ctx.Done():
		}
	}()
	return ctx
}

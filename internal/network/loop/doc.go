// Package loop runs the readers of many sockets on a few goroutines, each reader until its input is used up. It needs Linux.
//
// A [Group] takes a TCP connection away from Go's poller, and returns it as a [Socket]. A reader that finds no input parks: it leaves a
// function with the Socket, and returns. A loop calls that function when input arrives. In each turn, a loop runs the readers of all ready
// sockets, and then flushes once each connection to which they have queued messages.
//
// A reader that has to block first calls [Socket.LeaveLoop]. It then keeps the goroutine, and a new goroutine continues the loop. A
// watchdog does the same for a reader that blocks without notice. docs/internals/design/data-path.md gives the reasons.
//
// # Goroutines
//
// A Group has one loop from its first socket until [Group.Close]. It starts further loops, up to one for each core, while turns take
// long. The watchdog runs while the loops have work.
package loop

// Flusher is a connection with queued messages. Flush must not block.
type Flusher = interface{ Flush() }

// Config has the settings of a Group: how many loops it may run, how the last one waits, and where panics are reported.
type Config struct {
	// MaxLoops is the number of loops that may run at once.
	MaxLoops int
	// KeepsProcessor lets the last loop wait without telling Go's scheduler, which saves two thread wake-ups for each wait. It needs a
	// GOMAXPROCS above the number of cores.
	KeepsProcessor bool
	// OnPanic is called with the value of a panic that a loop has recovered in a Flusher. A reader must recover its own panics.
	OnPanic func(any)
}

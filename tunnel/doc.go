// Package tunnel carries all sessions of one backend over one connection. [Accept] creates the node's end and [Attach] the
// backend's end.
//
// A native tunnel uses the frames of package wire. A legacy tunnel uses the protocol of the Hathora Coordinator. Between two
// nodes, a [Carrier] transports native frames between a [Near] and a [Far]. The code that runs for every native message is
// in send.go and receive.go.
//
// Some frames have several meanings. Each meaning has its own method at the sender and at the receiver, so no other package
// needs to know which frame carries it. sink.go and handler.go list the receivers' methods.
//
// # Ordering and flow control
//
// The frames of a room arrive in order. They go straight into the next batch while the connection keeps up. Otherwise each
// room queues its frames, and the queues are served round-robin, 32 KiB at a time. Control frames bypass the queues.
// Unreliable messages are dropped instead of queued, also if the queue is in the kernel.
//
// Each room has a window of 1 MiB of credit. A message costs its payload size plus 64 bytes, and the receiver returns that
// credit after consuming the message. Only a body or a large message whose own window has grown overdraws it.
// Legacy tunnels limit queued bytes instead. On both kinds of tunnel, senders must respect [Downlink.Admit].
//
// # Errors
//
// A malformed or oversized frame, an invalid registration or a timeout ends the tunnel with an [Error]. Sizes are checked
// before memory is allocated. The package does not authenticate backends or decide which backend has a room.
//
// # Goroutines
//
// Run reads in the caller's goroutine. It starts a second goroutine for timers, which exits before Run returns. Flush writes
// in the caller's goroutine. Near and Far start no goroutines.
package tunnel

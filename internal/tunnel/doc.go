// Package tunnel carries all sessions of one backend over one connection. [Accept] creates the node's end and [Attach] the
// backend's end.
//
// A native tunnel uses the frames of package wire. A Hathora tunnel uses the protocol of the retired Coordinator. Between two
// nodes, a [Carrier] transports native frames between a [Near] and a [Far]. The code that runs for every native message is
// in send.go and receive.go.
//
// Some frames have several meanings. Each meaning has its own method at the sender and at the receiver, so no other package
// needs to know which frame carries it. sink.go and handler.go list the receivers' methods.
// The frame Trace has too many meanings for that, so each one that is not about crashes is a type of [Notice] (notice.go).
//
// # Parts
//
// Both ends of a native tunnel are a connMux (heartbeat.go), which joins a mux (mux.go) to a conn (conn.go). The mux has a muxRoom
// for each room (room.go) and a channelTable for the sessions (channels.go). A Near and a Far are a mux without a conn (carrier.go).
//
// The node's end is a native (native.go), or a hathoraTunnel (hathora.go), and the backend's end is an [Attachment] (attachment.go). Their
// handshakes are in accept.go and attach.go. Each further concern has one file for both ends:
//
//   - lease.go: the node's leaseGranter and the backend's leaseRenewer.
//   - grace.go: the grace period within which a lease ends. The graceFitter chooses it (grace_fitter.go).
//   - exit.go: how the node sees that a backend on its machine has exited.
//   - finish.go: the backend's requestWait, before it stops or changes its tunnel.
//   - find_rooms.go: the node's roomSearch in the backend's store.
//   - nodes.go and probe.go: how a backend chooses its node.
//   - alarm.go, move.go, request.go and trace.go: the frames of those features.
//
// # Ordering and flow control
//
// The frames of a room arrive in order. They go straight into the next batch while the connection keeps up. Otherwise each
// room queues its frames, and the queues are served round-robin, 32 KiB at a time. Control frames bypass the queues.
// Unreliable messages are dropped instead of queued, also if the queue is in the kernel.
//
// Each room has a window of 1 MiB of credit. A message costs its payload size plus 64 bytes, and the receiver returns that
// credit after consuming the message. Only a body or a large message whose own window has grown overdraws it.
// Hathora tunnels limit queued bytes instead. On both kinds of tunnel, senders must respect [Downlink.CheckSpace].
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

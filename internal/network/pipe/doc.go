// Package pipe does the socket I/O of clients, tunnels and links. It batches system calls, keeps no buffer for an idle
// connection, and never blocks a writer.
//
//   - [Conn] is a net.Conn with a non-blocking Write, even under TLS. It disconnects a peer that reads too slowly.
//   - [Writer] combines the writes of many goroutines into one batch.
//   - [Reader] waits for input without a buffer, and after [Conn.EnterLoop] without a goroutine.
//   - [StaleFilter] drops the unreliable messages that a connection would send too late.
//   - [Conn.TakeSlot] and [Yield] keep the work of many connections from delaying other goroutines.
//   - [Conn.Simulate] adds the delay and loss of 'trunkline dev'.
//
// The package does not interpret the bytes and does not log. Its buffers come from package memory, whose budget may close a Conn.
// The code that runs for every message is in io.go, and the rest of the three types in conn.go, writer.go and reader.go.
//
// # Goroutines
//
// A Conn runs one goroutine while it has pending bytes. A Flush that needs many writes continues in a new goroutine, as does
// FlushShared while the run queue is long. Each of these goroutines exits when its work is done or the connection closes.
package pipe

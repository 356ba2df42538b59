// Package memory recycles buffers, and limits the total size of those that wait for a slow peer.
//
//   - [Budget] is the limit, and chooses whom to evict when it is reached (budget.go).
//   - [Account] is the share of one connection, and [StandaloneAccount] that of a link, a flow or an HTTP/2 stream (account.go).
//   - [Reservation] is the share of one request's body (reservation.go).
//   - [Shared] is a message that many connections send from a single copy (shared.go).
//   - [TakeBuffer], [ReturnBuffer] and [Grow] use the pools of buffers (buffer.go).
//
// The package only counts what its callers report. It does no I/O and does not log.
//
// # Goroutines
//
// A Budget starts one goroutine for each eviction, which exits when the evicted party has been told.
package memory

// Package overload keeps a crowd of arriving clients from delaying Raft, the leases and connected players.
//
//   - [Slots] lets only a few handshakes, logins, joins and resumes compute at a time.
//   - [Monitor] notices that the node is overloaded nevertheless.
//
// docs/internals/design/data-path.md gives the reasons. [Monitor.Run] is the only goroutine, besides a timer while work waits for a slot.
package overload

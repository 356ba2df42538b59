// Package nodeport accepts and dials the authenticated connections between nodes.
//
// A connection starts with a TLS 1.3 handshake, in which both ends prove that they own their keys. Then each end sends a hello with its
// node ID and a proof of the cluster's secret. [Config.Authorize] decides whether to accept the peer. The dialer's hello also has the
// connection's [Kind], which selects the handler. The package does not interpret anything after the hello.
//
// The port limits the size, duration and number of handshakes. If too many are pending, it closes the oldest handshake from
// the busiest address, so a flood cannot lock out other nodes. An address from which a member is connected has slots of its own.
// Rejected connections are counted by [Reason].
//
// [Port.Run] owns the accept loop and one goroutine per accepted connection. It closes all connections before it returns.
// [Port.Dial] starts one goroutine per connect attempt, and cancels them when it returns.
package nodeport

// Package quicport accepts QUIC connections from clients, and selects a handler by ALPN. For trunkline/1, the port passes
// the client's first stream to Deps.ServeNative. For other protocols, it passes the connection to a handler in
// Deps.Handlers.
//
// The port rejects unknown protocols, slow handshakes and handshakes in excess of Config.MaxHalfOpen. A handshake counts as
// unfinished until the client opens its first stream. Under load, the port validates client addresses with Retry packets.
// 0-RTT is disabled, because early data can be replayed. Handlers start during the TLS handshake, but receive nothing until it is complete.
//
// A client may open four bidirectional and four unidirectional streams. The native protocol uses only the first
// bidirectional stream.
//
// Address tokens are valid at every node. A restarted node replies to packets of its old connections with a stateless reset,
// so clients need not wait for a timeout. A connection survives a change of the client's address.
//
// Serve owns one goroutine per connection and those of Stream.Go, and waits for them before it returns. A Stream runs one goroutine
// while it has datagrams to send.
package quicport

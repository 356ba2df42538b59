// Package quicport accepts QUIC connections from clients, and selects a handler by ALPN. For trunkline/1, Deps.Native gets
// the client's first stream. For other protocols, Deps.Others gets the connection.
//
// The port rejects unknown protocols, slow handshakes and handshakes above Config.MaxHalfOpen. A handshake counts until the
// client opens its first stream. Under load, clients must validate their address with a Retry packet. 0-RTT is disabled,
// because its data can be replayed. A client may open four streams of each kind, and the node reads only the first.
//
// Address tokens are valid at every node. After a restart, a stateless reset ends the client's old connection immediately. A
// connection survives a change of the client's address.
//
// Serve owns one goroutine per connection and waits for them before it returns. A Stream runs one goroutine while it has
// datagrams to send.
package quicport

// Package client serves client connections. It detects their protocol, verifies their tokens, and forwards messages between
// each socket and its [Session]. The [Router] decides where the messages go.
//
// # Protocols
//
//	/{appID}, Upgrade            Hathora revision A, B or C, depending on the first message
//	/connect/{appID}, Upgrade    revision D, or native frames with subprotocol trunkline.v1
//	/{room}?token=, Upgrade     revision E
//	/agent/{room}, Upgrade       a plain WebSocket
//	/room/{room}, an app's host  HTTP requests and plain WebSockets, by the rules of package gateway
//	/tunnel/v1, Upgrade          a backend's tunnel, for Deps.Tunnels
//	other HTTP requests          Deps.Handler
//	TCP port, "TRK1"             native frames
//	TCP port, otherwise          the legacy TCP protocol
//	ServeStream                  native frames and datagrams, for QUIC, WebTransport and UDP
//
// net/http serves all requests except upgrades, in HTTP/1.1 and, with TLS, in HTTP/2. Any request of HTTP/1.1 can be an upgrade.
// Both ports detect TLS from the first byte. The node never takes a cookie for a credential, so every Origin is accepted.
//
// The client type implements the logic that all protocols share. Each protocol provides its encoding by implementing the
// transport interface. The code that runs for every native message is in read.go and write.go.
//
// # Rejections
//
// The server rejects malformed or oversized input before allocating memory for it. It also rejects invalid tokens, PROXY
// headers from untrusted addresses, and connections over the limits in [Config]. It disconnects clients that read too slowly
// or ignore pings. It never logs tokens, URLs or payloads.
//
// # Goroutines
//
// [Server.Run] owns the HTTP server, the periodic sweep over all sessions, the pings that measure round trips (see
// roundtrip.go), and the late acknowledgements (lateack.go). Each connection has at most one goroutine at a time, first for the
// handshake and then for reading. With Deps.Loops, a TCP or WebSocket client that has joined has none unless it is blocked (quiet.go).
//
// While a reader is blocked, a second goroutine answers WebSocket pings and a native client's input (readahead.go), or notices
// that the client of an upgrade leaves. A request has the goroutines of net/http, and two more while its body streams. Run returns
// after all of them have exited.
// The caller of ServeStream owns the goroutine that delivers datagrams. A panic closes
// only the affected connection.
package client

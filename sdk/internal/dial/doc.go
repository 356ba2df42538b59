// Package dial opens the Go SDK's connections to nodes. It knows nothing of rooms, tokens or handshakes.
//
//   - [Nodes] (nodes.go) chooses the node, for backends and clients alike: a configured address, or one that the cluster has
//     announced. Its search for an announced node runs in goroutines, for which [Nodes.Stop] waits.
//   - [Staggered] (stagger.go) tries the next configured address while the first one is silent.
//   - [Dialer] (transport.go) opens a client's [Transport] over TCP, WebSocket (websocket.go) or QUIC (quic.go). A QUIC transport
//     has two goroutines, for which its Close waits.
//   - hints.go tells users what may be wrong with a port or a certificate.
package dial

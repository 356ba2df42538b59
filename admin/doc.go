// Package admin provides the HTTP server of a node's admin port, the JSON types of its API, and a client.
//
// The server handles authentication, health checks, metrics, profiles and forwarding to other nodes (?node=NAME). It holds
// no node state. Package server supplies the /v1 endpoints in [Config.Endpoints].
//
// With a token, the server requires it on every request except the plain health checks. Without one, it listens only on
// loopback and rejects other Host headers. It always rejects cross-origin browser requests.
//
// [Server.Run] owns the goroutines of the listeners and connections. The client starts none.
package admin

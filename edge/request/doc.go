// Package request serves HTTP on the connections that edge/client hands over, in HTTP/1.1 and, with TLS, in HTTP/2. It passes the
// requests for rooms to their backends, by the rules of package gateway, and all others to Deps.Files or Deps.Handler. It gives a
// connection back when a request on it is the upgrade of a WebSocket.
//
// # Parts
//
//	server.go    Server        chooses between a room, an upgrade, Deps.Files and Deps.Handler
//	conn.go      Conn          one connection under net/http, with the limits that its requests share
//	http2.go     http2Server   what HTTP/2 adds to a connection
//	batch.go     batchWriter   sends the responses for several files in one write
//	stack.go     growStack     grows an HTTP/2 handler's stack in one step
//	call.go      call          the admission and the attempts, which a request and an upgrade have in common
//	request.go   request       one request for a room, from its head to the end of its response
//	upgrade.go   Upgrade       the call of a WebSocket whose backend has yet to accept it
//	login.go     Login         a browser's cookie at a room's host, whose expiry ends the browser's connections
//	body.go      body          reads a request's body, and keeps a copy for the next attempt
//	upload.go    upload        sends a body that streams
//	inbox.go     inbox         queues the backend's messages for the handler
//	response.go  response      writes those messages to the client
//	download.go  download      a response from Deps.Files
//	open.go      openRequests  the requests that count against their room, or that a drain has to end
//
// # Goroutines
//
// A request has the goroutines of net/http, and two more while its body streams. The caller of [Server.Run] owns the one that
// accepts connections, and waits for the handlers through Deps.Tasks. A panic ends only the affected request. The package never logs
// tokens, URLs or bodies.
package request

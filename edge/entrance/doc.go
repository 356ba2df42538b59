// Package entrance has what all entrances of a node share, whether a client comes by WebSocket, TCP, QUIC, WebTransport, UDP, a
// request to a room or the HTTP API.
//
//	admit.go      Admitter       the one check of a token, its app's policy and its room
//	tokens.go     TokenVerifier  the claims of a signed token, and the reason for its rejection
//	grant.go      Grant          the secret or login method behind a token
//	apps.go       AppLimits      the sessions and requests of each app
//	addresses.go  Addresses      a client's address behind proxies, and the connections of each address
//	throttle.go   Throttle       the rate of one client's input
//	router.go     Router         the way from an entrance to the rooms, and back
//
// The package only makes the decisions, and each entrance reports them in its own protocol. It has no I/O and no goroutine.
package entrance

// Package websocket has the parts of the WebSocket protocol that gobwas/ws lacks.
//
//   - [Dial] (dial.go) opens a connection for the agent and the Go SDK. It accepts the responses that browsers accept, some of which the
//     parsers of net/http and gobwas/ws reject.
//   - [AppendHeader] and [AppendMasked] (frame.go) append unfragmented frames to a buffer without allocating.
//   - [Stream] (stream.go) carries a byte stream in binary frames, for tunnels and clients. It ignores the boundaries of messages,
//     and so buffers none and needs no limit for their size. By default, a short-lived goroutine answers pings.
//
// Compression is in a package of its own, so that programs on the Go SDK do not depend on its library.
package websocket

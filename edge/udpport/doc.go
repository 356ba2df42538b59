// Package udpport serves native clients that have UDP but lack QUIC, such as game engines. Each connection carries the
// native protocol on one reliable stream, and unreliable messages as single datagrams.
//
// # Datagrams
//
// Datagrams are normally encrypted with DTLS. ALPN is optional, with the names [Native] and [NativeShared]. The first byte of
// each datagram identifies its kind. Numbers are big-endian.
//
//	 0      1
//	┌──────┬──────────────────────────────────────────────────────┐
//	│  0   │ one whole Data frame with the flag Unreliable        │   unreliable message
//	└──────┴──────────────────────────────────────────────────────┘
//	 0      1                9                17
//	┌──────┬────────────────┬────────────────┬────────────────────┐
//	│  1   │ ack u64        │ offset u64     │ 0 to 1,150 bytes   │   part of the stream
//	└──────┴────────────────┴────────────────┴────────────────────┘
//
// ack is the number of contiguous bytes received from the peer. offset is the position of the payload in the sender's
// stream. A datagram without a payload is a pure acknowledgement.
//
// The receiver immediately acknowledges every second datagram, and every duplicate or out-of-order datagram. Otherwise it
// delays the acknowledgement by up to 20 ms. The node buffers out-of-order bytes, but a client is free to drop them.
//
// The sender retransmits from ack after a timeout or three duplicate acknowledgements. The send window is at most 64 KiB for
// a client and 128 KiB for the node. The window shrinks after a loss.
//
// # DTLS
//
// Each connection is a DetachedConn of the DTLS library, which does all of DTLS and no I/O. The port reads only the headers of
// records, to route and to limit them. Records that wait for the same client share a packet if that client has offered NativeShared.
//
// # Without DTLS
//
// If Config.Plain is set, datagrams are unencrypted and start with an 8-byte connection ID. A client requests an ID by
// sending 8 zero bytes. The node replies without storing any state. The ID is valid only for the client's address, so the
// client must reconnect after an address change.
//
// # Limits
//
// The port rejects unknown protocols and slow handshakes. Above Config.MaxHalfOpen it evicts a random handshake, so forged
// packets cannot lock out all clients. It drops malformed datagrams and late handshake records. It disconnects a client after
// Config.WriteTimeout without an acknowledgement, or if it keeps sending encrypted handshake records.
//
// A connection survives an address change if the client supports connection IDs (RFC 9146) and return routability checks
// (RFC 9853). Other clients reconnect.
//
// # Goroutines
//
// Serve reads the socket in batches, and handles the packets of established connections itself. The port runs a goroutine for a
// connection only during its handshake and its call of Deps.ServeNative. Serve waits for these before it returns. The DTLS library runs
// two more for each connection, which end when it is closed. Serve hands each record to one of them, and waits for the result.
// Whoever queues a datagram also flushes it.
package udpport

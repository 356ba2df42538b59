package client

import (
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/wire"
)

// transport encodes and decodes one client protocol.
//
// The append methods run while the client's Writer is locked. They must not block or call any Writer method except Append.
type transport interface {
	nativeControl

	// isWebSocket reports whether the protocol runs inside a WebSocket.
	isWebSocket() bool

	// read handles the complete messages in b and returns the number of bytes consumed. If ok is false, the caller must stop
	// reading. Otherwise it must buffer at least need bytes before the next call. Until the client has joined, read passes
	// messages to the handshake. Only the reader calls it.
	read(b []byte) (used, need int, ok bool)
	// partialSize returns the capacity of the reassembly buffers. Only the reader calls it.
	partialSize() int
	// observeControl lets the transport see each control frame of a WebSocket, so that it can pass the frame on to an agent. The reader
	// calls it, and replies to the frame afterwards, unless the result says that the reply is postponed.
	observeControl(in wsMessage) (postponed bool)

	// appendJoined appends the confirmation that the client has joined.
	appendJoined(b []byte) []byte
	// appendMessage encodes one message for the client, and appends it to b. If m is not nil, payload is m.Bytes() and need not be copied.
	appendMessage(b, payload []byte, m *memory.Shared, unreliable bool) []byte
	// appendPing appends a frame that the client must reply to, if the protocol has pings.
	appendPing(b []byte) []byte
	// appendClose appends a close frame, if the protocol has close frames.
	appendClose(b []byte, code wire.Code, reason string) []byte
	// defersClose reports whether the transport still has frames to send, and will then close the connection itself. The caller holds the
	// Writer's lock.
	defersClose() bool

	// release stops timers and recycles buffers after the connection has closed.
	release()
}

// nativeControl has the operations that only the native protocol supports, such as control frames, acknowledgements, resends and
// datagrams. Any goroutine may call them. The caller does not hold the Writer's lock, unless a method says otherwise.
type nativeControl interface {
	// isNative reports whether the client speaks the native protocol.
	isNative() bool
	// hasFeature reports whether both the client and the node have offered a feature in their hellos.
	hasFeature(wire.Features) bool
	// queueControl queues a control frame for the client, unless the client is closed. It does not flush.
	queueControl(wire.Frame)
	// acknowledge queues the acknowledgement that the backend has handled the client's messages up to seq. It reports whether the caller
	// must flush, which it need not if the acknowledgement may wait for the next message.
	acknowledge(seq uint64) (mustFlush bool)
	// requestRepeat queues a request that the client resend its messages from number next on, and makes the reader expect that number.
	requestRepeat(next uint64)
	// repeatPending reports whether the client has yet to act on a request to resend.
	repeatPending() bool
	// reportWait queues a heartbeat with the reason why the room waits, if the client has wire.FeatureWaiting, and reports whether it has
	// done so, in which case the caller must flush. See entrance.Out.ReportWait.
	reportWait(wire.WaitReason) (queued bool)
	// announceNodes sends the addresses of the cluster's nodes, if the client has asked for them and they have changed.
	announceNodes()
	// beforeFlush sends the queued datagrams, and notes that no delayed acknowledgement is left. It must precede each write of the frames.
	beforeFlush()
	// sendDatagram sends an unreliable message as a datagram, and returns false if it must use the stream instead. The caller holds the
	// Writer's lock.
	sendDatagram(payload []byte) bool
	// appendSignOfLife appends a frame that shows that the node is alive, and causes no reply. The caller holds the Writer's lock.
	appendSignOfLife(b []byte) []byte
}

// noControl is the nativeControl of all other protocols, and does nothing. It takes no space unless it is a struct's last field.
type noControl struct{}

func (noControl) isNative() bool                   { return false }
func (noControl) hasFeature(wire.Features) bool    { return false }
func (noControl) queueControl(wire.Frame)          {}
func (noControl) acknowledge(uint64) bool          { return false }
func (noControl) requestRepeat(uint64)             {}
func (noControl) repeatPending() bool              { return false }
func (noControl) reportWait(wire.WaitReason) bool  { return false }
func (noControl) announceNodes()                   {}
func (noControl) beforeFlush()                     {}
func (noControl) sendDatagram([]byte) bool         { return false }
func (noControl) appendSignOfLife(b []byte) []byte { return b }

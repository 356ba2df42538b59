package tunnel

import (
	"context"
	"encoding/json"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Kind identifies the protocol of a tunnel.
type Kind uint8

const (
	// Hathora is the framing of the retired Hathora Coordinator.
	Hathora Kind = iota + 1
	// Native is the framing of package wire.
	Native
)

// String returns the value of a metric label: "legacy" for Hathora, "native", or "unknown" for an invalid Kind.
func (k Kind) String() string {
	switch k {
	case Hathora:
		return "legacy"
	case Native:
		return "native"
	default:
		return "unknown"
	}
}

// KeptRoom has the ID and the epoch of a room that a native backend kept from an earlier tunnel.
type KeptRoom = wire.Held

// Registration has the identity and settings that a backend sends when it connects, and the rooms that it has kept from an earlier tunnel.
type Registration struct {
	Kind Kind
	// AppID is zero if the backend omitted it.
	AppID wire.AppID
	// Secret is the app secret that the backend sent. The caller of Accept must verify it.
	Secret wire.Secret
	// BackendName identifies the backend within its app. Accept generates a name if the backend omitted it.
	BackendName string
	// Named reports whether the backend chose its own name.
	Named bool
	// Incarnation is the random ID of a native backend process. It is zero for Hathora backends.
	Incarnation [16]byte
	// Serial counts the registrations of a native backend process, starting at 1. It is 0 if the backend does not count them.
	Serial wire.Gen
	// RoomsUnread is true if the backend lists rooms, but its app is unknown. KeptRooms, Store, Serial and Grace are then unset.
	RoomsUnread bool
	// Region is the region that the backend reported, if any.
	Region string
	// TakesNodeRegion means that the backend offers wire.FeatureNodeRegion.
	TakesNodeRegion bool
	// IsNear means that the backend runs close to the node. The caller of Accept sets it if the TLS handshake was fast.
	IsNear bool
	// Version is the optional version of the backend program.
	Version string
	// Capacity is a soft limit on the backend's sessions and on its rooms, or 0 if unspecified. Once either number reaches
	// Capacity, the cluster prefers other backends for new rooms.
	Capacity uint32
	// MaxMessage is the backend's message size limit in bytes, or 0 if unspecified. Attach ignores this field and sends
	// Config.MaxMessage.
	MaxMessage int
	// SavesRooms makes Attach offer wire.FeatureSave. The node learns of that offer from the function [SavesRooms], not from this field.
	SavesRooms bool
	// Watchdog is set if the connection is not a tunnel but a watchdog connection. The other fields are then unset.
	Watchdog *WatchdogConn
	// IsProxy makes Attach offer wire.FeatureProxy.
	IsProxy bool
	// ExistingApp means that the backend offers wire.FeatureExistingApp, and so asks the node not to create its app.
	ExistingApp bool
	// Store is the ID of a native backend's store, or 0.
	Store wire.StoreID
	// StoreHint is what a native backend has last read in that store.
	StoreHint wire.StoreHint
	// Grace is the grace period for which a native backend asks, or 0. The tunnel's leases end within it.
	Grace time.Duration
	// Login is the login configuration in the Hathora JSON form, or nil.
	Login json.RawMessage
	// KeptRooms lists the rooms that a reconnecting native backend still has in memory.
	KeptRooms []KeptRoom
}

// Tunnel is the node's end of a backend's connection. All methods except Run are safe for concurrent use.
type Tunnel interface {
	Kind() Kind
	// Downlink returns the sender for a room. Calls with the same room and epoch return the same sender. A call with a newer
	// epoch creates a new sender.
	Downlink(room wire.RoomID, epoch wire.Epoch) Downlink
	// Flush writes the queued frames, or leaves that to another goroutine. It does not block.
	Flush()
	// Queued returns the number of bytes that wait to be sent to the backend.
	Queued() int
	// Close ends the tunnel with the given reason. It keeps writing queued frames for up to Config.Linger.
	Close(reason string)
	// Confirm queues the frame that accepts the registration. Call it once, before sending any other frame. It does nothing on a
	// Hathora tunnel.
	Confirm(app wire.AppID, backend wire.BackendID, gen wire.Gen)
	// SendConnected sends the Hathora CONNECTED frame. Hathora's server SDK 0.5.0 requires this frame, but other versions may crash
	// on receiving it. SendConnected does nothing on a native tunnel.
	SendConnected(appID string)
	// Features returns the features that both ends have offered. A Hathora tunnel has none.
	Features() wire.Features
	// RTT returns the latest round-trip time, or 0 if it is unknown.
	RTT() time.Duration
	// Probe sends a heartbeat, or a TCP keepalive on a Hathora tunnel, and waits for an answer that shows the backend is alive. It fails if
	// the tunnel or ctx ends first, and works only while Run is in progress.
	Probe(ctx context.Context) error
	// Run passes incoming frames to sink until the tunnel ends. It always returns an *[Error].
	Run(ctx context.Context, sink Sink) error
	nativeCalls
}

// nativeCalls is the part of a Tunnel that needs the native protocol. On a Hathora tunnel, each call does nothing.
type nativeCalls interface {
	// GoAway asks the backend to reconnect to another node.
	GoAway()
	// AskToLeave asks the backend to reconnect to another node, and to probe that node first.
	AskToLeave()
	// KeepIfSilent makes the tunnel call keep whenever it would close because the backend is silent. It stays open if keep
	// returns true. Call KeepIfSilent before Run.
	KeepIfSilent(keep func() bool)
	// IsQuiet reports whether a backend with a lease has missed a renewal. It is false for all other backends.
	IsQuiet() bool
	// IsBlocked reports whether the node has not read from the tunnel for over a second, because it cannot pass on what it has read. The
	// backend's lease then runs out, and its Stall frames do not arrive.
	IsBlocked() bool
	// AbandonedFor returns how long ago a partitioned backend would have begun to reconnect, which is always after its last lease grant.
	// It is 0 unless the tunnel timed out because the backend was silent. Call it after Run.
	AbandonedFor() time.Duration
	// AwaitExit returns true once the backend's process has exited, or false when the context ends. It returns false immediately unless
	// the process is known to run on this machine. Call it after Run.
	AwaitExit(context.Context) bool

	// AnswerPin tells the backend that the reminder for which it has asked with PinReminder is committed. If refusal is not empty, it
	// sends AlarmRefused with that reason instead.
	AnswerPin(room wire.RoomID, epoch wire.Epoch, refusal string)
	// AnswerPost queues a frame that tells the backend the result of one attempt to send a batch of posts.
	AnswerPost(try PostTry, result wire.PostResult)
	// AnswerFetch sends the backend the encoded response to a room's fetch. It waits for space in the tunnel, until ctx ends.
	AnswerFetch(ctx context.Context, id uint64, response []byte)
	// AbortFetch queues the reason why a fetch gets no response.
	AbortFetch(id uint64, reason string)
	// CancelCreate tells the backend that the node has given up creating a room, so that it deletes what it stored.
	CancelCreate(room wire.RoomID, epoch wire.Epoch)
	// SendTrace queues a Trace frame.
	SendTrace(t Trace)
	// SendNotice queues a notice.
	SendNotice(n Notice)

	// FindRooms asks the backend for the last epochs that its store has of up to wire.MaxFindRooms rooms. It does nothing if the backend
	// has no store.
	FindRooms(rooms []StoredRoom)
	// ProbeStore asks the backend to look up a missing room in its store, and waits for the answer or the end of the context. It returns nil
	// at once if the backend has no store.
	ProbeStore(context.Context) error
	// ProbeWrites waits until the backend has written to its store, or the context ends.
	// A native backend without a store only has to respond.
	ProbeWrites(context.Context) error
}

// Downlink queues one room's frames for the backend, in call order. Its methods copy their payloads and never block.
// [Tunnel.Flush] writes the frames. See [Uplink] for the opposite direction.
type Downlink interface {
	// New asks the backend to create the room, with its creator and initial data (NEW_STATE on a Hathora tunnel). Without
	// wire.FeatureProcesses, the backend learns only the creator's user.
	New(by wire.Creator, data []byte)
	// Open notifies the backend of a new session (SUBSCRIBE_USER on a Hathora tunnel).
	Open(s *Session)
	// Data sends one message of a session. Unreliable messages bypass CheckSpace, are numbered separately, and are dropped under
	// congestion.
	Data(s *Session, seq uint64, payload []byte, unreliable bool)
	// Close ends a session (UNSUBSCRIBE_USER on a Hathora tunnel). seq is the sequence number that the session's next message
	// would have had.
	Close(s *Session, seq uint64, code wire.Code)
	// Ack tells the backend that the client has received the messages up to seq. It bypasses the queue. Call it only after Sink.Sequence.
	Ack(s *Session, seq uint64)
	// Repeat asks the backend to resend a session's messages from seq on. It bypasses the queue. Call it only after Sink.Sequence.
	Repeat(s *Session, seq uint64)
	// RoundTrip tells the backend the round trip between a client and its node. It does nothing for 0.
	RoundTrip(s *Session, micros uint32)
	// AckNow asks the backend not to delay the acknowledgement of a message.
	AckNow(s *Session, seq uint64)
	// CheckSpace returns nil if the caller may send n more bytes. Otherwise the caller must wait for the returned channel to
	// close, and then retry.
	CheckSpace(n int) (wait <-chan struct{})
	// SaveRoom asks the backend to save and release the room, after its queued messages. It requires a native tunnel.
	SaveRoom()
	// Handled tells the room's new backend the last message of a client that the previous backend has handled. It requires
	// a native tunnel, and precedes the first Open.
	Handled(h Handled)
	// Released confirms to a native backend that the room was released, and removes the room from the tunnel.
	Released()
	// NotOwner notifies a native backend that the room has moved, removes the room from the tunnel, and drops its queued messages.
	NotOwner()
	// End removes the room from the tunnel. A native tunnel also drops the room's queued messages.
	End()
}

// Session describes one client's place in a room, as the frame that opens it tells the backend: its channel, room, user and client, the
// number of its first message, and the details of its join.
type Session struct {
	// Channel identifies an open session on this tunnel. It is never 0.
	Channel uint32
	Room    wire.RoomID
	Epoch   wire.Epoch
	Gen     wire.Gen
	Conn    wire.ConnID
	Client  wire.ClientID
	// Next is the sequence number of the client's first message on this channel.
	Next uint64
	User string
	// Resumed reports whether the client had an earlier session, on any node.
	Resumed bool
	// Join is an encoded wire.JoinBody. It may be empty.
	Join []byte
	// Kind is the result of KindOf for Join.
	Kind SessionKind
	// Region is the region of the client's node. Downlink.Open adds it to Join on a native tunnel.
	Region string
	// Ending, if set, has the code and the reason that Downlink.Close sends on a native tunnel or a flow, in place of its own code.
	Ending *Ending
}

// Ending is the code and the reason with which a client's connection has ended.
type Ending struct {
	Code   wire.Code
	Reason string
}

// Load is a native backend's load report: its utilization and its number of sessions.
type Load struct {
	// Permille is the backend's utilization in thousandths. A value of 1000 or more means that the backend is full.
	Permille uint32
	// Sessions is the number of sessions on the backend.
	Sessions uint64
}

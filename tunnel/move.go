package tunnel

import (
	"fmt"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries the frames that move a room on command.

// Handled states that a room has handled a client's messages up to Seq.
type Handled struct {
	User   string
	Client wire.ClientID
	Seq    uint64
}

// MoveDownlink is implemented by the Downlinks of a Near and of a native tunnel. On a tunnel, its methods require
// [SupportsMoves].
type MoveDownlink interface {
	// Store sends RoomStore after the room's queued messages.
	Store()
	// Handled passes on what the room's previous backend has handled. Call it before the room's first Open.
	Handled(h Handled)
}

// StoreReceiver is a Sink or Handler that accepts RoomStore frames. For any other receiver, the frame is a protocol error.
type StoreReceiver interface {
	RoomStore(room wire.RoomID, epoch wire.Epoch)
}

// HandledReceiver is a Sink or Handler that accepts Handled frames. For any other receiver, the frame is a protocol error.
type HandledReceiver interface {
	RoomHandled(room wire.RoomID, epoch wire.Epoch, h Handled)
}

// SupportsMoves reports whether a tunnel's backend has offered wire.FeatureMoves.
func SupportsMoves(t Tunnel) bool { return hasFeatures(t, wire.FeatureMoves) }

// SavesRooms reports whether a room keeps its content when it moves away from a tunnel's backend.
func SavesRooms(t Tunnel) bool { return hasFeatures(t, wire.FeatureMoves|wire.FeatureSave) }

func hasFeatures(t Tunnel, want wire.Features) bool {
	n, ok := t.(interface{ Features() wire.Features })
	return ok && n.Features()&want == want
}

// Features returns the features that both ends have offered.
func (t *native) Features() wire.Features { return t.hello.Features }

func (r *muxRoom) Store() {
	r.sendFrame(&wire.Frame{Type: wire.RoomStore, Room: r.id, Epoch: r.epoch})
}

func (r *muxRoom) Handled(h Handled) {
	if len(h.User) <= wire.MaxUser {
		r.sendFrame(&wire.Frame{Type: wire.Handled, Room: r.id, Epoch: r.epoch, Client: h.Client, Index: h.Seq, User: []byte(h.User)})
	}
}

// Handled reports a client's last handled message. Call it in reply to RoomStore, before Release.
func (u Uplink) Handled(h Handled) { u.room.Handled(h) }

// RefuseStore replies to RoomStore that the backend could not save the room, and keeps the room.
func (u Uplink) RefuseStore() { u.room.Store() }

// HoldRoom asks the peer to hold the messages of a room's clients. The peer confirms with RoomStore, after its last message.
func (a *Far) HoldRoom(room wire.RoomID, epoch wire.Epoch) {
	a.sendControl(&wire.Frame{Type: wire.RoomStore, Room: room, Epoch: epoch})
}

// ResumeRoom cancels HoldRoom. The peer receives it as Sink.RoomAccepted.
func (a *Far) ResumeRoom(room wire.RoomID, epoch wire.Epoch) {
	a.sendControl(&wire.Frame{Type: wire.RoomAccept, Room: room, Epoch: epoch})
}

// handleMoveFrame passes a RoomStore or Handled frame to a Sink or Handler.
func handleMoveFrame(f *wire.Frame, receiver any) error {
	if r, ok := receiver.(StoreReceiver); ok && f.Type == wire.RoomStore {
		r.RoomStore(f.Room, f.Epoch)
		return nil
	}
	if r, ok := receiver.(HandledReceiver); ok && f.Type == wire.Handled {
		r.RoomHandled(f.Room, f.Epoch, Handled{User: string(f.User), Client: f.Client, Seq: f.Index})
		return nil
	}
	return newError(ReasonType, fmt.Errorf("peer sent an unexpected %v frame", f.Type))
}

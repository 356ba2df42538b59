package tunnel

import "github.com/trunkline-edge/trunkline/wire"

// This file carries the frames that move a room on command.

// Handled states that a room has handled a client's messages up to Seq.
type Handled struct {
	User   string
	Client wire.ClientID
	Seq    uint64
}

// MoveReceiver is the part of a Sink or Handler that handles the frames of a move.
type MoveReceiver interface {
	// RoomStore is called for a RoomStore frame. Package wire describes its meaning in each direction.
	RoomStore(room wire.RoomID, epoch wire.Epoch)
	// RoomHandled is called with a client's last message that the room has handled before its move.
	RoomHandled(room wire.RoomID, epoch wire.Epoch, h Handled)
}

// SupportsMoves reports whether a tunnel's backend has offered wire.FeatureMoves.
func SupportsMoves(t Tunnel) bool { return t.Features()&wire.FeatureMoves != 0 }

// SavesRooms reports whether a room keeps its content when it moves away from a tunnel's backend.
func SavesRooms(t Tunnel) bool { return SupportsMoves(t) && t.Features()&wire.FeatureSave != 0 }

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

func handleMoveFrame(f *wire.Frame, r MoveReceiver) {
	if f.Type == wire.RoomStore {
		r.RoomStore(f.Room, f.Epoch)
	} else {
		r.RoomHandled(f.Room, f.Epoch, Handled{User: string(f.User), Client: f.Client, Seq: f.Index})
	}
}

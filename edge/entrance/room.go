package entrance

import "github.com/trunkline-edge/trunkline/wire"

// Room is a room as a caller has asked for it: by its ID, or by a name. Anyone can compute the ID of a name, so backends must learn
// which of the two the caller has used. [ParseRoom] alone decides that, and no other package can give a Room a name.
type Room struct {
	id   wire.RoomID
	name string // empty exactly if the caller has used the ID
}

// ParseRoom returns the room that text names, or wire.ErrRoomName. Text in the form of a room ID is treated as an ID and not as a name,
// even if it looks like a name, as "lobby" does.
func ParseRoom(app wire.AppID, text string) (Room, error) {
	id, err := wire.RoomOf(app, text)
	if err != nil {
		return Room{}, err
	}
	if text == id.String() {
		return RoomByID(id), nil
	}
	return Room{id: id, name: text}, nil
}

// RoomByID returns a Room with the given ID and no name, for a caller whose protocol has only IDs.
func RoomByID(id wire.RoomID) Room { return Room{id: id} }

// ID returns the room's ID.
func (r Room) ID() wire.RoomID { return r.id }

// Name returns the room's name for JoinRequest.RoomName, or "" if the caller has used the ID.
func (r Room) Name() string { return r.name }

// RoomText returns the room's name or ID, whichever the caller has used.
func (q *JoinRequest) RoomText() string {
	if q.RoomName == "" {
		return q.Room.String()
	}
	return q.RoomName
}

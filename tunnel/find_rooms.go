package tunnel

import (
	"context"
	"encoding/binary"
	"math"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has both ends of wire.FeatureFindRooms.

// probeRoom is the room for which ProbeStore asks. It is almost certainly missing, so the answer costs one call of the store.
const probeRoom wire.RoomID = math.MaxUint64

func (t *native) ProbeStore(ctx context.Context) error {
	if t.hello.Features&wire.FeatureFindRooms == 0 {
		return nil
	}
	answered := t.storeAnswered.Next()
	t.FindRooms([]KeptRoom{{Room: probeRoom, Epoch: 1}})
	if !chans.Wait(ctx, answered) {
		return ctx.Err()
	}
	return nil
}

func (t *native) FindRooms(rooms []KeptRoom) {
	if t.hello.Features&wire.FeatureFindRooms != 0 {
		t.sendControl(holdFrame(rooms))
		t.Flush()
	}
}

func (t *native) FoundRooms() <-chan []KeptRoom { return t.found }

func (t *native) handleFoundRooms(f *wire.Frame) error {
	if t.hello.Features&wire.FeatureFindRooms == 0 {
		return newError(ReasonType, wire.ErrType)
	}
	rooms, err := wire.DecodeHolds(nil, f.Payload, wire.MaxFindRooms)
	if err != nil {
		return newError(ReasonFrame, err)
	}
	if len(rooms) == 1 && rooms[0].Room == probeRoom {
		t.storeAnswered.Broadcast()
	} else {
		chans.TrySend(t.found, rooms)
	}
	return nil
}

// OnFindRooms makes Run call find with each list of the node. find must not block. Call OnFindRooms before Run.
func (a *Attachment) OnFindRooms(find func(rooms []KeptRoom)) { a.findRooms = find }

// FoundRooms answers a list of the node.
func (a *Attachment) FoundRooms(rooms []KeptRoom) {
	a.sendControl(holdFrame(rooms))
	a.Flush()
}

func (a *Attachment) handleFindRooms(f *wire.Frame) error {
	if a.features&wire.FeatureFindRooms == 0 {
		return newError(ReasonType, wire.ErrType)
	}
	rooms, err := wire.DecodeHolds(nil, f.Payload, wire.MaxFindRooms)
	if err != nil && len(f.Payload) > 0 {
		return newError(ReasonFrame, err)
	}
	if a.findRooms != nil {
		a.findRooms(rooms)
	}
	return nil
}

func holdFrame(rooms []KeptRoom) *wire.Frame {
	f := &wire.Frame{Type: wire.Hold}
	for _, room := range rooms {
		f.Payload = binary.BigEndian.AppendUint64(f.Payload, uint64(room.Room))
		f.Payload = binary.BigEndian.AppendUint64(f.Payload, uint64(room.Epoch))
	}
	return f
}

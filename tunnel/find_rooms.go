package tunnel

import (
	"context"
	"encoding/binary"
	"math"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has both ends of wire.FeatureFindRooms.

// probeRoom is the room for which ProbeStore asks. It is almost certainly missing, so the answer costs one call of the store.
const probeRoom wire.RoomID = math.MaxUint64

// roomSearch passes a backend's answers to the node's calls that wait for them. After init, it is safe for concurrent use.
type roomSearch struct {
	supported     bool            // both ends have wire.FeatureFindRooms; constant
	found         chan []KeptRoom // keeps one answer that the node has not taken yet
	storeAnswered chans.Signal    // at each answer for probeRoom, which never reaches found
}

func (s *roomSearch) init(features wire.Features) {
	s.supported = features&wire.FeatureFindRooms != 0
	s.found = make(chan []KeptRoom, 1)
}

func (s *roomSearch) handleAnswer(f *wire.Frame) error {
	if !s.supported {
		return newError(ReasonType, wire.ErrType)
	}
	rooms, err := wire.DecodeHolds(nil, f.Payload, wire.MaxFindRooms)
	if err != nil {
		return newError(ReasonFrame, err)
	}
	if len(rooms) == 1 && rooms[0].Room == probeRoom {
		s.storeAnswered.Broadcast()
	} else {
		chans.TrySend(s.found, rooms)
	}
	return nil
}

func (t *native) ProbeStore(ctx context.Context) error {
	if !t.search.supported {
		return nil
	}
	answered := t.search.storeAnswered.Next()
	t.FindRooms([]KeptRoom{{Room: probeRoom, Epoch: 1}})
	if !chans.Wait(ctx, answered) {
		return ctx.Err()
	}
	return nil
}

func (t *native) FindRooms(rooms []KeptRoom) {
	if t.search.supported {
		t.sendControl(roomListFrame(rooms))
		t.Flush()
	}
}

func (t *native) FoundRooms() <-chan []KeptRoom { return t.search.found }

// OnFindRooms makes Run call find with each list of the node. find must not block. Call OnFindRooms before Run.
func (a *Attachment) OnFindRooms(find func(rooms []KeptRoom)) { a.findRooms = find }

// FoundRooms answers a list of the node.
func (a *Attachment) FoundRooms(rooms []KeptRoom) {
	a.sendControl(roomListFrame(rooms))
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

func roomListFrame(rooms []KeptRoom) *wire.Frame {
	f := &wire.Frame{Type: wire.Hold}
	for _, room := range rooms {
		f.Payload = binary.BigEndian.AppendUint64(f.Payload, uint64(room.Room))
		f.Payload = binary.BigEndian.AppendUint64(f.Payload, uint64(room.Epoch))
	}
	return f
}

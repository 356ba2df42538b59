package store

import (
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// This file encodes and decodes State.Connected, the players connected at a commit. It stores them as an extra entry of State.Failed that
// matches no message. An SDK of version 0.3.0 copies that entry into its own commits, so the entry names the epoch for which it holds.

// Player is a hash that identifies a user, or a client without a user.
type Player [8]byte

// MaxConnected is the largest number of connected players that a commit records in State.Connected.
const MaxConnected = 4000

// connectedClient is the made-up client ID that marks the entry of State.Failed in which the connected players are stored.
var connectedClient = wire.ClientID([]byte("connected player"))

func (s State) failedWithConnected(epoch wire.Epoch) []Message {
	if s.Connected == nil || len(s.Connected) > MaxConnected {
		return s.Failed
	}
	list := binary.BigEndian.AppendUint64(nil, uint64(epoch))
	for _, player := range s.Connected {
		list = append(list, player[:]...)
	}
	return append(slices.Clip(s.Failed), Message{Client: connectedClient, User: hex.EncodeToString(list)})
}

// cutConnected removes the entry that lists the connected players from a decoded State.Failed. It fills State.Connected from that entry,
// but only if the entry was written in the given epoch.
func (s *State) cutConnected(epoch wire.Epoch) {
	i := slices.IndexFunc(s.Failed, func(m Message) bool { return m.Client == connectedClient && m.Seq == 0 })
	if i < 0 {
		return
	}

	list, err := hex.DecodeString(s.Failed[i].User)
	s.Failed = slices.Delete(s.Failed, i, i+1)
	in := unpack.Reader{Rest: list}
	if err != nil || wire.Epoch(in.U64()) != epoch || in.Failed {
		return
	}

	s.Connected = []Player{}
	for len(in.Rest) >= len(Player{}) {
		s.Connected = append(s.Connected, Player(in.Fixed(uint64(len(Player{})))))
	}
}

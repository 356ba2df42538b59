package sdk

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the deprecated names that keep programs for release 06d001e9 working. That release's struct fields are at the end of
// Handlers, BackendConfig, ClientConfig and Connected.

// State is the former name of the type Room.
//
// Deprecated: Use [Room].
type State = Room

// States returns the number of rooms on this backend.
//
// Deprecated: Use [Backend.Rooms].
func (b *Backend) States() int { return b.Rooms() }

// State returns the room that the client joined.
//
// Deprecated: Use [Session.Room].
func (s *Session) State() *Room { return s.Room() }

// Stream returns the client's ID.
//
// Deprecated: Use [Session.ClientID].
func (s *Session) Stream() wire.ClientID { return s.ClientID() }

// showsJoining reports whether s is in its Join handler and must already count as one of the room's sessions. It is always false with
// NewState, because such a program may compare len(Sessions()) with a limit in Join. The caller holds s.room.mu.
func (s *Session) showsJoining() bool {
	return s == s.room.sessions.joining && s.room.handlers().NewState == nil
}

// silentLog discards all lines. It is the default log of a program that uses a deprecated field.
var silentLog = slog.New(slog.DiscardHandler)

// applyDeprecated copies a backend's deprecated fields to their successors, StoreID to BackendName and NewState to NewRoom, and fails if
// they conflict. With either field, the default log is silent. With NewState, a nil Load becomes a handler that does nothing.
func (cfg *BackendConfig) applyDeprecated(h *Handlers) error {
	if cfg.StoreID != "" || h.NewState != nil {
		cfg.Log = cmp.Or(cfg.Log, silentLog)
	}

	if cfg.StoreID != "" {
		if cfg.BackendName != "" && cfg.BackendName != cfg.StoreID {
			return errors.New("sdk: BackendConfig.StoreID differs from BackendName; remove StoreID")
		}
		cfg.BackendName = cfg.StoreID
	}

	if h.NewState == nil {
		return nil
	}
	if h.NewRoom != nil {
		return errors.New("sdk: Handlers.NewState and NewRoom are both set; remove NewState")
	}
	h.NewRoom = h.NewState
	if h.Load == nil { // unlike NewRoom, NewState runs only for a create request
		h.Load = func(*Room) error { return nil }
	}
	return nil
}

// applyDeprecated copies State to Room, and makes the default log silent if State is set. It fails if State is invalid or differs from
// Room. State is always an ID, so "00AB" means the room "ab", and is not a name to be hashed.
func (cfg *ClientConfig) applyDeprecated() error {
	if cfg.State == "" {
		return nil
	}
	id, err := wire.ParseRoomID(cfg.State)
	if err != nil {
		return fmt.Errorf("sdk: invalid ClientConfig.State: %w; use ClientConfig.Room for a name", err)
	}
	if cfg.Room != "" && cfg.Room != id.String() {
		return errors.New("sdk: ClientConfig.State differs from Room; remove State")
	}
	cfg.Room = id.String()
	cfg.Log = cmp.Or(cfg.Log, silentLog)
	return nil
}

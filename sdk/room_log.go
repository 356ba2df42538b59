package sdk

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file decides how the log names a room. The methods of roomEnv here may be called with any lock held.

// logger returns the backend's log with the room's ID in the attribute "room", and its name, if it has one, in "roomName".
func (env *roomEnv) logger() *slog.Logger { return env.b.cfg.Log.With(env.logArgs()...) }

// logArgs returns the log attributes with the room's ID and name, followed by more. It is for a rate-limited log.
func (env *roomEnv) logArgs(more ...any) []any {
	return roomnames.LogArgs(env.id, env.name.get(), more...)
}

// label describes the room inside a message, such as `"bag:ann" (2k47s1we1hbkl)`. Clients choose the name, so it is quoted.
func (env *roomEnv) label() string {
	name := env.name.get()
	if name == "" {
		return env.id.String()
	}
	return fmt.Sprintf("%q (%v)", name, env.id)
}

// logArgs returns the log attributes with a room's ID, and with its name if the backend has that room, followed by more.
func (b *Backend) logArgs(id wire.RoomID, epoch wire.Epoch, more ...any) []any {
	if r := b.findRoom(id, epoch); r != nil {
		return r.logArgs(more...)
	}
	return roomnames.LogArgs(id, "", more...)
}

// escapeControls makes a client's text safe inside a log message, which slog's default handler prints verbatim.
func escapeControls(text string) string {
	var out strings.Builder
	for _, r := range text {
		if strconv.IsPrint(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return out.String()
}

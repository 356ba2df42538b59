package roomnames

import (
	"context"
	"log/slog"

	"github.com/trunkline-edge/trunkline/wire"
)

// logKey is the attribute that has a room's name. The attribute "room" always has the ID.
const logKey = "roomName"

// LogArgs returns the log attributes with a room's ID and name, followed by the attributes in more. It omits a name that is empty or
// equals the ID.
func LogArgs(id wire.RoomID, name string, more ...any) []any {
	args := []any{"room", id.String()}
	if name != "" && name != id.String() {
		args = append(args, logKey, name)
	}
	return append(args, more...)
}

// Logger wraps log so that each line that has the attributes "app" and "room" also gets the room's name as "roomName", if the directory
// knows that name.
func (d *Directory) Logger(log *slog.Logger) *slog.Logger {
	return slog.New(namingHandler{Handler: log.Handler(), names: d})
}

type namingHandler struct {
	slog.Handler
	names *Directory
	about subject // from the attributes that all its lines have
}

// subject has the values of a log line's attributes "app" and "room". Each is empty if the line lacks it.
type subject struct{ app, room string }

func (s *subject) note(a slog.Attr) {
	switch a.Key {
	case "app":
		s.app = a.Value.String()
	case "room":
		s.room = a.Value.String()
	}
}

func (h namingHandler) Handle(ctx context.Context, line slog.Record) error {
	about := h.about
	for a := range line.Attrs {
		about.note(a)
	}

	if name := h.names.NameByText(about.app, about.room); name != "" {
		line = line.Clone()
		line.AddAttrs(slog.String(logKey, name))
	}
	return h.Handler.Handle(ctx, line)
}

func (h namingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		h.about.note(a)
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h namingHandler) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}

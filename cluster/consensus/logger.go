package consensus

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

// ErrPeerJoining is returned by Config.Dial while the peer is still joining the cluster. The replica retries the dial
// without logging a warning.
var ErrPeerJoining = errors.New("peer is still joining the cluster")

// newRaftLogger returns a logger that forwards raft's messages to log. Unexpected warnings and errors are rate-limited. All
// other messages are logged at debug level.
func newRaftLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Debug, Output: io.Discard})
	l.RegisterSink(logSink{log, loglimit.New(log, loglimit.Interval)})
	return l
}

type logSink struct {
	log     *slog.Logger
	limited *loglimit.Logger
}

func (s logSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	args = slices.Clone(args)
	var err error
	for i, arg := range args {
		switch arg := arg.(type) {
		case raft.Server:
			args[i] = string(arg.ID) // log only the ID, because the server's voter status may be stale
		case error:
			err = arg
		}
	}

	switch {
	case level < hclog.Warn || isRoutine(msg, err):
		s.log.Debug("raft: "+msg, args...)
	case level == hclog.Warn:
		s.limited.Warn("raft: "+msg, args...)
	default:
		s.limited.Error("raft: "+msg, args...)
	}
}

// isRoutine reports whether a raft log message is expected when a node joins, catches up or stops, and so needs no warning.
func isRoutine(msg string, err error) bool {
	switch msg {
	case "failed to get previous log":
		return errors.Is(err, raft.ErrLogNotFound)
	case "previous log term mis-match", "appendEntries rejected, sending older logs", "skipping application of old log":
		return true
	case "failed to pipeline appendEntries": // raft falls back to a single request, and logs the failure if it persists
		return true
	case "failed to decode incoming command":
		closed := []error{io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe, net.ErrClosed, neterr.ConnReset, raft.ErrTransportShutdown}
		return slices.ContainsFunc(closed, func(target error) bool { return errors.Is(err, target) })
	}
	return errors.Is(err, ErrPeerJoining)
}

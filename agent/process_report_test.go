package agent

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/agent/internal/supervisor"
	"github.com/trunkline-edge/trunkline/internal/protocol/agenthooks"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestLastLinesKeepTheErrorOfALongStackTrace(t *testing.T) {
	frames := strings.Repeat("    at handle (/app/server.js:1:2)\n", 100)
	for message, text := range map[string]string{
		"TypeError: no board": "^\n\nTypeError: no board\n" + frames + "Node.js v20.0.0\n",
		"panic: no board":     "panic: no board\n\ngoroutine 1 [running]:\n" + strings.Repeat("main.f()\n\t/app/main.go:3\n", 100),
		"KeyError: 'board'":   "Traceback (most recent call last):\n" + strings.Repeat("  File \"a.py\", line 1\n", 100) + "KeyError: 'board'\n",
	} {
		output := newProcessOutput(slog.New(slog.DiscardHandler))
		_, _ = output.Write([]byte("Error: an earlier one\n" + text))
		lines := reportedLines(output.finish())
		if !slices.Contains(lines, message) || slices.Contains(lines, "Error: an earlier one") || len(lines) > wire.MaxOutputLines {
			t.Errorf("for %q, kept %q", message, lines)
		}
	}
}

func TestEndWaitsForATunnelAndHasOutputOnlyIfAllowed(t *testing.T) {
	for _, c := range []struct {
		withOutput bool
		stop       error
		end        wire.ProcessEnd
		lines      int
	}{{false, nil, wire.ProcessExited, 0}, {true, nil, wire.ProcessExited, 2}, {true, errRoomIdle, wire.ProcessIdle, 0}} {
		report := &processReport{all: new(processReports), withOutput: c.withOutput}
		report.started(4711)
		report.ended(supervisor.Exit{Status: 7}, c.stop, "first\nsecond")
		var frames []agenthooks.Report
		report.all.setTunnel(func(f agenthooks.Report) { frames = append(frames, f) })
		var got wire.Process
		if len(frames) != 1+c.lines || got.Decode([]byte(frames[0].Body)) != nil || got.End != c.end || got.PID != 4711 {
			t.Errorf("%+v: got %+v in %d frames", c, got, len(frames))
		}
	}
}

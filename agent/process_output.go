package agent

import (
	"bytes"
	"log/slog"
	"strings"

	"golang.org/x/time/rate"
)

const (
	maxOutputLine   = 2 << 10
	outputLineRate  = 100 // per second
	outputLineBurst = 1000
	keptOutputLines = 10
)

// processOutput logs the lines that one process writes, and keeps the last ones. It is not safe for concurrent use.
type processOutput struct {
	log     *slog.Logger
	limit   *rate.Limiter // of the lines in the log
	line    []byte        // without its end so far
	last    []string      // at most keptOutputLines, oldest first, whether logged or not
	skipped int           // lines since the last one in the log
}

func newProcessOutput(log *slog.Logger) *processOutput {
	return &processOutput{log: log, limit: rate.NewLimiter(outputLineRate, outputLineBurst)}
}

// Write cuts off lines at maxOutputLine.
func (o *processOutput) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		o.line = append(o.line, part[:min(len(part), maxOutputLine-len(o.line))]...)
		if bytes.HasSuffix(part, []byte("\n")) {
			o.endLine()
		}
	}
	return len(b), nil
}

func (o *processOutput) endLine() {
	line := strings.TrimRight(string(o.line), "\r\n")
	o.line = o.line[:0]
	if line == "" {
		return
	}
	o.last = append(o.last[max(len(o.last)+1-keptOutputLines, 0):], line)
	allowed := o.limit.Allow()
	if !allowed {
		o.skipped++
		return
	}
	o.logSkipped()
	o.log.Info("output", "line", line)
}

func (o *processOutput) logSkipped() {
	if o.skipped > 0 {
		o.log.Warn("skipped output of a room's process, which writes too much", "lines", o.skipped)
		o.skipped = 0
	}
}

// finish follows the last Write, and returns the last lines.
func (o *processOutput) finish() string {
	o.endLine()
	o.logSkipped()
	return strings.Join(o.last, "\n")
}

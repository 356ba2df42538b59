package agent

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
)

const (
	maxOutputLine   = 2 << 10
	outputLineRate  = 100 // per second
	outputLineBurst = 1000
	keptOutputLines = 20
	// Besides a process's last lines, the agent keeps the first errorLines lines of an error message, if the output ends within errorLife
	// of that message.
	errorLines = 3
	errorLife  = 10 * time.Second
	// errorPrefix is how much of a line is searched for the start of an error's message.
	errorPrefix = 128
)

var (
	colours = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	// errorStart matches the line with which Node, Go, Rust, Java, .NET and Python say why a program ends. All but Python follow it with
	// a stack trace of any length.
	errorStart = regexp.MustCompile(`^(\x1b\[[0-9;]*m)*(panic: |fatal error: |FATAL ERROR: |Uncaught |Unhandled exception|Exception in thread |` +
		`thread '.* panicked |[\w.$]*(Error|Exception)\b)`)
)

// processOutput logs the lines that one process writes, at a limited rate, and keeps the last ones for the report of a failure. It is not
// safe for concurrent use.
type processOutput struct {
	log     *slog.Logger
	limit   *rate.Limiter // of the lines in the log
	line    []byte        // the current line, which has not ended yet
	last    lastLines     // whether logged or not
	skipped int           // lines since the last one in the log
}

func newProcessOutput(log *slog.Logger) *processOutput {
	return &processOutput{log: log, limit: rate.NewLimiter(outputLineRate, outputLineBurst)}
}

// Write splits a process's output into lines, and cuts each off at maxOutputLine. It logs the complete lines that are not empty, skips
// those beyond the rate limit, and keeps the last ones for the report of a failure. It never fails.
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

	o.last.add(line, time.Now())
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

// finish logs an unfinished last line and the number of skipped lines, and returns the process's last lines as one text. Call it after
// the last Write.
func (o *processOutput) finish() string {
	o.endLine()
	o.logSkipped()
	return strings.Join(o.last.all(), "\n")
}

// lastLines keeps the last keptOutputLines lines of a process's output, and the latest error message even if its stack trace is longer.
type lastLines struct {
	tail  []string // at most keptOutputLines, oldest first
	count int      // of all lines

	message      []string  // the first errorLines of the latest error; empty once it is older than errorLife
	messageIndex int       // the number of lines before it
	messageAt    time.Time // when it began
}

func (l *lastLines) add(line string, now time.Time) {
	switch {
	case errorStart.MatchString(line[:min(len(line), errorPrefix)]):
		l.message = []string{line}
		l.messageIndex = l.count
		l.messageAt = now
	case now.Sub(l.messageAt) > errorLife:
		l.message = nil
	case len(l.message) < errorLines:
		l.message = append(l.message, line)
	}

	l.tail = append(l.tail[max(len(l.tail)+1-keptOutputLines, 0):], line)
	l.count++
}

func (l *lastLines) all() []string {
	beforeTail := l.count - len(l.tail) - l.messageIndex // lines of the error that the tail lacks
	switch {
	case len(l.message) == 0 || beforeTail <= 0:
		return l.tail
	case beforeTail <= len(l.message):
		return slices.Concat(l.message[:beforeTail], l.tail)
	}
	return slices.Concat(l.message, []string{fmt.Sprintf("[lines left out: %d]", beforeTail-len(l.message))}, l.tail)
}

package subprocess

import (
	"bytes"
	"io"
	"strings"
	"sync"
)

// LineWriter returns a writer that calls onLine for each complete line, without the newline.
func LineWriter(onLine func(string)) io.Writer { return &lineWriter{onLine: onLine} }

type lineWriter struct {
	onLine  func(string)
	partial []byte
}

func (w *lineWriter) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		w.partial = append(w.partial, part...)
		if line, ok := bytes.CutSuffix(w.partial, []byte("\n")); ok {
			w.onLine(string(line))
			w.partial = w.partial[:0]
		}
	}
	return len(b), nil
}

const tailSize = 4 << 10

// tailBuffer keeps the last tailSize bytes written to it.
type tailBuffer struct {
	mu  sync.Mutex
	buf []byte
}

func (t *tailBuffer) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = append(t.buf, b...)
	if over := len(t.buf) - tailSize; over > 0 {
		t.buf = append(t.buf[:0], t.buf[over:]...)
	}
	return len(b), nil
}

func (t *tailBuffer) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.buf)
}

// errorSuffix returns the buffered output, formatted for appending to an error message. It returns "" if there is no output.
func (t *tailBuffer) errorSuffix() string {
	text := strings.TrimSpace(t.String())
	if text == "" {
		return ""
	}
	return "; output: " + text
}

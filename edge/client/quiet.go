package client

import (
	"errors"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// This file frees the goroutine of a quiet client. Its reader parks the connection and exits, and input starts a new reader. A client
// that sends often keeps its reader, and tries to park again after each sweep. Where parking is unsupported, the sweep only replaces
// the reader with a new goroutine, which has a small stack.

// frequentInput is the time between two inputs below which a client keeps its reader.
const frequentInput = time.Second

// readerExit says what follows when a reader's goroutine exits.
type readerExit uint8

const (
	exitEnds     readerExit = iota // the session ends
	exitParks                      // the connection waits without a goroutine
	exitRestarts                   // a new goroutine replaces the reader
)

// startReader starts a reader that parks as soon as it finds no input.
func (c *client) startReader() {
	c.parks = c.rd.CanPark()
	go c.readLoop()
}

// exitAfter returns what must follow a failed read.
func (c *client) exitAfter(err error) readerExit {
	switch {
	case errors.Is(err, pipe.ErrWouldBlock):
		return exitParks
	case errors.Is(err, os.ErrDeadlineExceeded) && c.wantRestart.Swap(false): // the sweep has interrupted the read
		_ = c.pc.SetReadDeadline(time.Time{})
		return exitRestarts
	}
	return exitEnds
}

// replaceReader arranges for the next reader. The calling goroutine must not use the reader's fields afterwards.
func (c *client) replaceReader(exit readerExit) {
	c.stackGrown.Store(false)
	if exit == exitRestarts {
		c.startReader()
	} else if !c.rd.Park(&c.srv.parking, c.resumeReader) {
		c.parks = false // stackGrown stays unset, because each restart counts as input and would hide a dead client
		go c.readLoop()
	}
}

// resumeReader is the reader of a connection that was parked.
func (c *client) resumeReader() {
	if !c.mayBePong() { // the node's own ping must not cost an idle client a goroutine
		c.keepReaderIfFrequent()
	}
	growStack(0)
	c.readLoop()
}

func (c *client) keepReaderIfFrequent() {
	now := time.Since(c.srv.created)
	if c.resumedAt != 0 && now-c.resumedAt < frequentInput {
		c.parks = false
		c.stackGrown.Store(true) // makes the sweep interrupt the reader once it is silent
	}
	c.resumedAt = now
}

// growStack gives a new goroutine the 8 KiB of stack that forwarding a message needs. The runtime would otherwise double the stack
// twice, deep in the calls, and adjust every frame each time. The index keeps the compiler from removing the array.
//
//go:noinline
func growStack(index int) byte {
	var frame [5 << 10]byte
	return frame[index]
}

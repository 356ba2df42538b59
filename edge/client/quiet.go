package client

import (
	"errors"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file keeps a quiet client small. In a loop, a reader that finds no input parks its connection and returns, so the client has no
// goroutine. Elsewhere, the sweep replaces the reader with a new goroutine, which has a small stack.

// readsPerTurn is the number of reads after which a client leaves its loop, so that it cannot keep the others waiting.
const readsPerTurn = 4

// runReader is the reader of a client that has joined. It runs in a goroutine of its own, or in a loop.
func (c *client) runReader() {
	isReplaced := false // the next reader may already run, so this cannot be a field
	defer func() {
		if r := recover(); r != nil {
			c.srv.LogPanic(r)
			c.closeWithLabel(wire.CodeInternal, "", labelPanic)
		}
		if !isReplaced {
			c.endSession()
		}
	}()
	err := c.readInput()
	for errors.Is(err, pipe.ErrWouldBlock) {
		if isReplaced = c.rd.Park(c.resume); isReplaced {
			return
		}
		err = c.readInput()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) && c.wantRestart.Swap(false) { // the sweep has interrupted the read
		_ = c.pc.SetReadDeadline(time.Time{})
		c.stackGrown.Store(false)
		isReplaced = true
		go c.runReader()
	}
}

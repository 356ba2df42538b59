package client

import (
	"errors"

	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file keeps a quiet client small. In a loop, a reader that finds no input parks its connection and returns, so the client has no
// goroutine.

// readsPerTurn is the number of reads after which a client leaves its loop, so that it cannot keep the others waiting.
const readsPerTurn = 4

// runReader is the reader of a client that has joined. It runs in a goroutine of its own, or in a loop.
func (c *client) runReader() {
	isParked := false // the next reader may already run, so this cannot be a field
	defer func() {
		if r := recover(); r != nil {
			c.srv.LogPanic(r)
			c.closeWithLabel(wire.CodeInternal, "", labelPanic)
		}
		if !isParked {
			c.endSession()
		}
	}()
	err := c.readInput()
	for errors.Is(err, pipe.ErrWouldBlock) {
		isParked = c.rd.Park(c.resume)
		if isParked {
			return
		}
		err = c.readInput()
	}
}

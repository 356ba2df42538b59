package sdk

import "github.com/trunkline-edge/trunkline/wire"

// Waiting returns why the room handles no messages, or wire.NotWaiting. It is safe for concurrent use. See ClientConfig.OnWaiting.
func (c *Client) Waiting() wire.WaitReason { return wire.WaitReason(c.waiting.Load()) }

func (c *Client) setWaiting(reason wire.WaitReason) {
	if c.waiting.Swap(uint32(reason)) == uint32(reason) || c.cfg.OnWaiting == nil {
		return
	}
	c.callbackMu.Lock()
	defer c.callbackMu.Unlock()
	c.cfg.OnWaiting(reason)
}

//go:build !linux

package pipe

func (c *Conn) sendQueue() sendQueue { return sendQueue{} }

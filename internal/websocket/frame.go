package websocket

import (
	"encoding/binary"

	"github.com/gobwas/ws"
)

// AppendHeader appends the header of a server's frame.
func AppendHeader(dst []byte, op ws.OpCode, size int) []byte {
	dst = append(dst, 0x80|byte(op))
	switch {
	case size < 126:
		return append(dst, byte(size))
	case size < 1<<16:
		return binary.BigEndian.AppendUint16(append(dst, 126), uint16(size))
	}
	return binary.BigEndian.AppendUint64(append(dst, 127), uint64(size))
}

// AppendMasked appends a client's frame. RFC 6455 requires an unpredictable mask.
func AppendMasked(dst []byte, op ws.OpCode, payload []byte, mask [4]byte) []byte {
	start := len(dst)
	dst = append(append(AppendHeader(dst, op, len(payload)), mask[:]...), payload...)
	dst[start+1] |= 0x80
	ws.Cipher(dst[len(dst)-len(payload):], mask, 0)
	return dst
}

package websocket

import (
	"encoding/binary"

	"github.com/gobwas/ws"
)

// AppendHeader appends to dst the header of a server's WebSocket frame, which is final and unmasked, for an opcode and a payload size.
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

// AppendMasked appends a client's whole WebSocket frame to dst: the header, the mask, and the payload masked with it. RFC 6455 requires an
// unpredictable mask.
func AppendMasked(dst []byte, op ws.OpCode, payload []byte, mask [4]byte) []byte {
	start := len(dst)
	dst = append(append(AppendHeader(dst, op, len(payload)), mask[:]...), payload...)
	dst[start+1] |= 0x80
	ws.Cipher(dst[len(dst)-len(payload):], mask, 0)
	return dst
}

// headerSize returns the size of the WebSocket frame header that begins with b, including its extended length and its mask. If b is too
// short to tell, it returns the minimum size of 2.
func headerSize(b []byte) int {
	if len(b) < 2 {
		return 2
	}
	size := 2 + int(b[1]>>7)*4
	switch b[1] & 0x7f {
	case 126:
		size += 2
	case 127:
		size += 8
	}
	return size
}

// parseHeader decodes the header of a WebSocket frame like ws.ReadHeader, but without allocating. b is exactly one header.
func parseHeader(b []byte) (ws.Header, error) {
	h := ws.Header{Fin: b[0]&0x80 != 0, Rsv: b[0] >> 4 & 7, OpCode: ws.OpCode(b[0] & 0x0f), Masked: b[1]&0x80 != 0, Length: int64(b[1] & 0x7f)}
	switch h.Length {
	case 126:
		h.Length = int64(binary.BigEndian.Uint16(b[2:]))
	case 127:
		h.Length = int64(binary.BigEndian.Uint64(b[2:]))
	}
	if h.Length < 0 {
		return h, ws.ErrHeaderLengthMSB
	}
	if h.Masked {
		h.Mask = [4]byte(b[len(b)-4:])
	}
	return h, nil
}

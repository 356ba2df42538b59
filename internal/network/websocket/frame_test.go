package websocket

import (
	"bytes"
	"testing"

	"github.com/gobwas/ws"
)

func TestFramesEqualThoseOfTheLibrary(t *testing.T) {
	for _, size := range []int{0, 125, 126, 1<<16 - 1, 1 << 16} {
		payload, mask := bytes.Repeat([]byte{7}, size), [4]byte{1, 2, 3, 4}
		frame := ws.NewBinaryFrame(payload)
		if got := append(AppendHeader(nil, ws.OpBinary, size), payload...); !bytes.Equal(got, ws.MustCompileFrame(frame)) {
			t.Errorf("a server's frame of %d bytes differs", size)
		}
		want := append([]byte("earlier"), ws.MustCompileFrame(ws.MaskFrameWith(frame, mask))...)
		if !bytes.Equal(AppendMasked([]byte("earlier"), ws.OpBinary, payload, mask), want) {
			t.Errorf("a client's frame of %d bytes differs", size)
		}
	}
}

package deflate

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule web.19.
func TestMessageIsOneFrameEvenIfTheCacheLosesItsPieces(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	var text []byte
	for len(text) < 20*MaxPiece {
		text = fmt.Appendf(text, `{"id":%d,"name":"player %x"},`, random.IntN(1000), random.Uint32())
	}
	for _, size := range []int{1, MaxPiece, MaxPiece + 1, 2 * MaxPiece, len(text)} {
		f := Frame{Cache: new(Cache), Op: ws.OpText, Prefix: []byte("prefix"), Content: text[:size]}
		var sent bytes.Buffer
		for len(f.Content) > 0 {
			piece, ok := f.AppendPiece(nil)
			if !ok {
				t.Fatalf("%d bytes: a piece has changed its size", size)
			}
			sent.Write(piece)
			f.Cache.clear()
		}
		header, err := ws.ReadHeader(&sent)
		testenv.Check(t, err)
		frame := ws.Frame{Header: header, Payload: sent.Next(int(header.Length))}
		var got bytes.Buffer
		testenv.Check(t, new(Inflater).Inflate(&got, frame.Payload, 2*len(text)))
		if !frame.Header.Fin || !frame.Header.Rsv1() || sent.Len() > 0 || got.String() != "prefix"+string(text[:size]) {
			t.Errorf("%d bytes: got %+v with %d bytes, and %d more follow", size, frame.Header, got.Len(), sent.Len())
		}
	}
}

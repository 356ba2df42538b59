package deflate

import (
	"bytes"
	"compress/flate"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestOffersAreAcceptedOrDeclined(t *testing.T) {
	const name = "permessage-deflate"
	const accepted = name + "; server_no_context_takeover; client_no_context_takeover"
	for offer, want := range map[string]string{
		"": "", "x-webkit-deflate-frame": "", name + "; unknown": "", name + "; server_max_window_bits=10": "", `;"`: "",
		name: accepted, Offer: accepted, name + "; server_max_window_bits=10, " + name: accepted,
		name + "; server_max_window_bits=15": accepted + "; server_max_window_bits=15",
	} {
		if got := Accept(offer); got != want {
			t.Errorf("%q: got %q, want %q", offer, got, want)
		}
	}
}

func TestInflaterFollowsASenderWithContextTakeover(t *testing.T) {
	var sent bytes.Buffer
	sender, _ := flate.NewWriter(&sent, flate.BestCompression)
	inflater := ParseAnswer("permessage-deflate")
	word := rand.Text()
	for _, count := range []int{1, 1, 0, 5000, 700, 1} {
		want := strings.Repeat(word, count)
		sent.Reset()
		_, _ = io.WriteString(sender, want)
		_ = sender.Flush()
		var got strings.Builder
		if err := inflater.Inflate(&got, sent.Bytes()[:sent.Len()-4], len(want)); err != nil || got.String() != want {
			t.Fatalf("%d words: got %d bytes, %v", count, got.Len(), err)
		}
	}
}

func TestEqualPiecesAreCompressedOnceAndForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Cache
		blocks := func(app byte, content int) *byte { return &c.Deflate(wire.AppID{app}, fmt.Append(nil, content))[0] }
		first := blocks(1, 0)
		if blocks(2, 0) == first || blocks(1, 1) == first || blocks(1, 0) != first {
			t.Error("the blocks must be shared exactly if app and content are equal")
		}
		for i := range 2 * maxCached {
			blocks(1, i)
		}
		c.mu.Lock()
		full := len(c.pieces)
		c.mu.Unlock()
		time.Sleep(cacheTime)
		synctest.Wait()
		if full != maxCached || len(c.pieces) != 0 {
			t.Errorf("the cache had %d pieces, and has kept %d", full, len(c.pieces))
		}
	})
}

func FuzzInflate(f *testing.F) {
	f.Add(deflate(make([]byte, 5000)))
	f.Add([]byte(Offer))
	f.Fuzz(func(t *testing.T, input []byte) {
		if answer := Accept(string(input)); answer != "" && ParseAnswer(answer) == nil {
			t.Errorf("invalid answer %q", answer)
		}
		var got bytes.Buffer
		if err := new(Inflater).Inflate(&got, input, 1000); got.Len() > 1000 {
			t.Errorf("wrote %d bytes, with error %v", got.Len(), err)
		}
		got.Reset()
		message := bytes.TrimSuffix(deflate(input), []byte(flushTail))
		if err := new(Inflater).Inflate(&got, message, len(input)); err != nil || !bytes.Equal(got.Bytes(), input) {
			t.Errorf("got %q, %v", got.Bytes(), err)
		}
	})
}

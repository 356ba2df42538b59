package request_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// startPut sends a body as fast as the node takes it.
func (w *fixture) startPut(size int) (expect func(status int, text string)) {
	c := w.SendRaw(fmt.Sprintf("PUT /room/abc HTTP/1.1\r\n%sContent-Length: %d\r\n\r\n", bearer, size))
	_ = c.SetDeadline(time.Time{})
	go func() { _, _ = c.Write(make([]byte, size)) }()
	return func(status int, text string) { c.Expect(status, text) }
}

func TestUploadThatIsReadSteadilyOutlastsTheRequestTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withUploads)
		expect := w.startPut(2 << 20)
		s := w.awaitSession()
		for seq := uint64(1); (<-s.Got)[0] != wire.BodyEnd; seq++ {
			time.Sleep(client.Default().RequestTimeout / 4)
			s.Out.Acked(seq)
		}
		s.Answer(201, "", "stored")
		expect(201, "stored")
	})
}

func TestLargeTrailersAreRefusedWithTheLimitThatApplies(t *testing.T) {
	inBothVersions(t, func(t *testing.T, w *webClient) {
		r := w.newRequest("PUT", strings.NewReader("a"))
		r.ContentLength = -1
		r.Trailer = map[string][]string{"Sum": {strings.Repeat("x", 16<<10)}}
		response := w.start(r)(431)
		want := map[int]string{1: "limit of 4 KiB", 2: "limit of 16 KiB"}[response.ProtoMajor]
		if got := w.text(response); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}, withUploads)
}

func TestUploadToADistantBackendSendsSeveralWindowsPerRoundTrip(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const roundTrip = 100 * time.Millisecond
		w := newFixture(t, withUploads)
		expect := w.startPut(testMaxBody)
		s, start := w.awaitSession(), time.Now()
		for seq := uint64(1); (<-s.Got)[0] != wire.BodyEnd; seq++ {
			time.AfterFunc(roundTrip, func() { s.Out.Acked(seq) })
		}
		if trips := time.Since(start) / roundTrip; trips > 6 {
			t.Errorf("16 windows took %d round trips", trips)
		}
		s.Answer(201, "", "stored")
		expect(201, "stored")
	})
}

package client

import (
	"bytes"
	"compress/flate"
	"crypto/rand"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/websocket/deflate"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const deflateOffer = "Sec-WebSocket-Extensions: permessage-deflate; client_max_window_bits\r\n"

func withCompression(_ *Config, d *Deps, _ *fakeRouter) {
	d.Settings = func(app wire.AppID) entrance.AppSettings { return entrance.AppSettings{Compression: app == testApp} }
}

func deflateText(text string) string {
	var b strings.Builder
	w, _ := flate.NewWriter(&b, flate.BestSpeed)
	_, _ = io.WriteString(w, text)
	_ = w.Flush()
	return b.String()[:b.Len()-4]
}

// readDeflated returns the content of the next message, which must be one compressed frame.
func (c *wsConn) readDeflated() []byte {
	c.t.Helper()
	first, message := c.readFrame()
	if first&0xc0 != 0xc0 {
		c.t.Fatalf("got the frame %#x, which is not compressed or not final", first)
	}
	content, err := io.ReadAll(flate.NewReader(strings.NewReader(message + "\x00\x00\xff\xff\x01\x00\x00\xff\xff")))
	testenv.Check(c.t, err)
	return content
}

func TestCompressionNeedsTheAppsSettingOrTheServersConsent(t *testing.T) {
	for enabled, w := range map[bool]*fixture{false: newFixture(t), true: newFixture(t, withCompression)} {
		for _, flags := range []wire.ResponseFlags{0, wire.ResponseDeflate} {
			conn := w.offer("/room/abc?token="+goodToken, "x")
			s := w.awaitSession()
			s.Begin(101, flags, "", "")
			if got := conn.Expect(101, "").Header.Get(deflate.Header); (got != "") != (enabled || flags != 0) {
				t.Errorf("setting %v, flags %d: got %q", enabled, flags, got)
			}
		}
		for _, path := range []string{"/connect/" + testApp.String(), "/" + testApp.String(), "/abc?token=" + goodToken, "/agent/abc?token=" + goodToken} {
			if _, head := w.requestUpgrade(w.DialRaw(w.HTTP), path, deflateOffer); strings.Contains(head, "deflate") != enabled {
				t.Errorf("setting %v, %s: got %q", enabled, path, head)
			}
		}
	}
}

// Rule web.19: A compressed message is one frame.
func TestCompressedMessagesPassInBothDirections(t *testing.T) {
	c, s := newFixture(t, withCompression).joinD(deflateOffer)
	noise := make([]byte, 1<<20) // it grows beyond the limit when it is compressed
	rand.Read(noise)
	for _, want := range []string{strings.Repeat("a", 256), strings.Repeat("ab", 32<<10), strings.Repeat("abc", 99_999), string(noise)} {
		message := deflateText(want)
		c.send(0x42, message[:3])
		c.send(0x8a, "")
		c.send(0x80, message[3:])
		c.send(0x82, "plain")
		if s.NextMessage(t) != want || s.NextMessage(t) != "plain" {
			t.Fatalf("%d bytes have changed on the way to the backend", len(want))
		}
		s.Out.Deliver([]byte(want), false)
		s.Out.Deliver([]byte("short"), false)
		s.Out.Flush()
		if string(c.readDeflated()) != want {
			t.Fatalf("%d bytes have changed on the way to the client", len(want))
		}
		c.expect(0x82, "short")
	}
}

func TestCompressedNativeFramesKeepTheirNumbers(t *testing.T) {
	w := newFixture(t, withCompression)
	c := w.dial("/connect/"+testApp.String(), deflateOffer, "Sec-WebSocket-Protocol: trunkline.v1\r\n")
	c.send(0xc2, deflateText(string(connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte(goodToken)}))))
	s := w.awaitSession()
	c.readFrame()
	for i, size := range []int{1000, 1000, 100_000} {
		want := bytes.Repeat([]byte("x"), size)
		s.Out.Deliver(want, false)
		s.Out.Flush()
		for part := range slices.Chunk(want, wire.MaxFragment) {
			var f wire.Frame
			if _, err := f.DecodeFirst(c.readDeflated()); err != nil || f.Seq != uint64(i+1) || !bytes.Equal(f.Payload, part) {
				t.Fatalf("message %d: got number %d with %d bytes, %v", i+1, f.Seq, len(f.Payload), err)
			}
		}
	}
}

func TestBadCompressedMessagesAreRejected(t *testing.T) {
	w := newFixture(t, withCompression, withLongLinger)
	for _, test := range []struct {
		first           byte
		payload, reason string
		code            wire.Code
	}{
		{0xc2, deflateText(strings.Repeat("x", 1<<20+1)), "1048576 bytes", wire.CodeTooBig},
		{0x82, strings.Repeat("x", 1<<20+1), "--max-message", wire.CodeTooBig},
		{0xc2, "\xff\xff", "compressed", wire.CodeBadData},
		{0xc1, deflateText("\xff"), "", wire.CodeBadData},
		{0xc9, "", "", wire.CodeProtocol},
		{0xe2, "", "", wire.CodeProtocol},
	} {
		c, _ := w.joinD(deflateOffer)
		c.send(test.first, test.payload)
		if reason := c.expectClose(test.code); !strings.Contains(reason, test.reason) {
			t.Errorf("frame %#x: the reason %q lacks %q", test.first, reason, test.reason)
		}
	}
}

func TestInflatedBytesCountAgainstTheRateLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withCompression, func(c *Config, _ *Deps, _ *fakeRouter) { c.BytesPerSecond, c.ExemptLoopback = 100_000, false })
		c, s := w.joinD(deflateOffer)
		start := time.Now()
		_, _ = c.Write(bytes.Repeat(appendMasked(nil, 0xc2, []byte(deflateText(strings.Repeat("x", 100_000)))), 4))
		for range 4 {
			s.NextMessage(t)
		}
		if took := time.Since(start); took < 1900*time.Millisecond {
			t.Errorf("the messages took only %v", took)
		}
		time.Sleep(2 * time.Second) // the reader's last pause
	})
}

func TestInflatedBytesCountAgainstTheMemoryBudget(t *testing.T) {
	w := newFixture(t, withCompression, func(_ *Config, d *Deps, _ *fakeRouter) { d.Memory = memory.NewBudget(512 << 10) })
	c, s := w.joinD(deflateOffer)
	c.send(0xc2, deflateText(strings.Repeat("x", 1<<20)))
	s.AwaitLeave(t)
}

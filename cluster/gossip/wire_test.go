package gossip

import (
	"bytes"
	"net/netip"
	"reflect"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const goldenMeta = `{"inc":[1,2,0,0,0,0,0,0,0,0,0,0,0,0,0,0],"lease":9,"addr":"192.0.2.7:7947","version":"1.2.3",` +
	`"draining":true,"dns":true,"ipv4":"203.0.113.7","ipv6":"2001:db8::7"}`

var messages = []struct {
	message message
	hex     string
}{
	{message{kind: kindLeaving, name: "node-1"}, "01 02 06 6e6f64652d31"},
	{message{kind: kindLoads, name: "n"}, "01 01 01 6e"},
	{
		message{kind: kindLoads, name: "n", loads: []Load{{1, 1000, 12}, {1 << 40, 1<<32 - 1, 1<<64 - 1}}},
		"01 01 01 6e 01 e807 0c 808080808020 ffffffff0f ffffffffffffffffff01",
	},
}

func TestMetaBytes(t *testing.T) {
	meta := Meta{
		Incarnation: [16]byte{1, 2}, Lease: 9, NodeAddr: "192.0.2.7:7947", Version: "1.2.3", Draining: true,
		DNS: true, IPv4: netip.MustParseAddr("203.0.113.7"), IPv6: netip.MustParseAddr("2001:db8::7"),
	}
	if got := string(meta.encode()); got != goldenMeta {
		t.Errorf("encoded as %s", got)
	}
	for _, text := range []string{goldenMeta, `{"future":1,` + goldenMeta[1:]} {
		if got, err := parseMeta([]byte(text)); err != nil || got != meta {
			t.Errorf("%s is read as %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{`{"ipv4":"::1"}`, `{"ipv6":"192.0.2.1"}`, `{"ipv6":"fe80::1%eth0"}`, `{"version":"\n"}`} {
		if _, err := parseMeta([]byte(text)); err == nil {
			t.Errorf("accepted %s", text)
		}
	}
}

func TestMessageBytes(t *testing.T) {
	for _, g := range messages {
		got := appendHeader(nil, g.message.kind, g.message.name)
		if g.message.kind == kindLoads {
			got, _ = appendLoads(nil, g.message.name, g.message.loads)
		}
		if !bytes.Equal(got, testenv.Unhex(g.hex)) {
			t.Errorf("%+v is written as %x", g.message, got)
		}
		if got, err := parseMessage(testenv.Unhex(g.hex)); err != nil || !reflect.DeepEqual(got, g.message) {
			t.Errorf("%s is read as %+v, %v", g.hex, got, err)
		}
	}
	for _, bad := range []string{
		"", "01 01", "02 01 01 6e", "01 03 01 6e", "01 02 00", "01 02 02 6e", "01 02 01 6e 00",
		"01 01 01 6e 01", "01 01 01 6e 01 8000 00", "01 01 01 6e 01 8080808010 00", "01 01 01 6e ffffffffffffffffff7f 00 00",
	} {
		if m, err := parseMessage(testenv.Unhex(bad)); err == nil {
			t.Errorf("%s is read as %+v", bad, m)
		}
	}
}

func FuzzMeta(f *testing.F) {
	f.Add([]byte(goldenMeta))
	f.Fuzz(func(t *testing.T, data []byte) {
		testenv.CheckAllocLimit(t, len(data), func() { _, _ = parseMeta(data) })
		m, err := parseMeta(data)
		if err != nil {
			return
		}
		if back, err := parseMeta(m.encode()); err != nil || back != m {
			t.Fatalf("%+v came back as %+v, %v", m, back, err)
		}
	})
}

func FuzzMessage(f *testing.F) {
	for _, g := range messages {
		f.Add(testenv.Unhex(g.hex))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		testenv.CheckAllocLimit(t, len(data), func() { _, _ = parseMessage(data) })
		m, err := parseMessage(data)
		if err != nil {
			return
		}
		again := appendHeader(nil, m.kind, m.name)
		for rest := m.loads; len(rest) > 0; {
			var b []byte
			b, rest = appendLoads(nil, m.name, rest)
			if len(b) > maxMessage {
				t.Fatalf("%d bytes were written", len(b))
			}
			again = append(again, b[3+len(m.name):]...)
		}
		if !bytes.Equal(again, data) {
			t.Fatalf("%x was read as %+v, which is written as %x", data, m, again)
		}
	})
}

func FuzzGuard(f *testing.F) {
	label := string(labelHeader("north"))
	f.Add([]byte(label+"\x0a\x00\x00\x00\x1e\x01 and more"), 3)
	f.Add([]byte(label+"\x0a\x00\x00\x00\x1d\x01"), 100)
	f.Add([]byte(label+"\x0a\x00\x00\x01\x00\x00"), 1)
	f.Add([]byte("\xf4\x05south\x0a\x00\x00\x00\x00\x00"), 2)
	f.Fuzz(func(t *testing.T, data []byte, step int) {
		// The result must not depend on how the stream is split into reads.
		data = data[:min(len(data), maxStream)]
		whole, cut := stream{label: []byte(label)}, stream{label: []byte(label)}
		want := whole.validateInput(data)
		var got error
		for rest := data; len(rest) > 0 && got == nil; {
			n := min(max(step, 1), len(rest))
			got, rest = cut.validateInput(rest[:n]), rest[n:]
		}
		if got != want {
			t.Fatalf("%x is %v at once and %v in pieces of %d", data, want, got, step)
		}
		rest, ours := bytes.CutPrefix(data, []byte(label))
		bad := ours && len(rest) >= 6 && rest[0] == encryptedMarker && (rest[5] != 1 || string(rest[1:5]) < "\x00\x00\x00\x1e")
		if bad != (want != nil) {
			t.Fatalf("%x is %v", data, want)
		}
		_ = isUnsafePacket(data, []byte(label))
	})
}

package wire

import (
	"bytes"
	"math/big"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func FuzzFrame(f *testing.F) {
	for _, g := range goldenFrames {
		f.Add(testenv.Unhex(g.hex))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		testenv.CheckAllocLimit(t, len(data), func() {
			var frame Frame
			for rest := data; ; {
				body, n, err := SplitFrame(rest, MaxFrame)
				if n == 0 || err != nil || frame.Decode(body) != nil {
					return
				}
				rest = rest[n:]
			}
		})
		for rest := data; ; {
			body, n, err := SplitFrame(rest, MaxFrame)
			if n == 0 || err != nil {
				return
			}
			var frame, again Frame
			if frame.Decode(body) != nil {
				return
			}
			enc := AppendFrame(nil, &frame)
			if !bytes.Equal(enc, rest[:n]) {
				t.Fatalf("%x was read as %+v, which is written as %x", rest[:n], frame, enc)
			}
			if again.Decode(enc[4:]) != nil || !equalFrames(again, frame) {
				t.Fatalf("round trip of %+v returned %+v", frame, again)
			}
			rest = rest[n:]
		}
	})
}

// FuzzHandshake checks that hellos, frame bodies and IDs survive a round trip, and that parsing them uses bounded memory.
func FuzzHandshake(f *testing.F) {
	for _, g := range goldenBodies {
		f.Add(testenv.Unhex(g.hex))
	}
	f.Add(AppendHello(nil, OurHello()))
	f.Add(bytes.Repeat([]byte{0, 0, 0, 0, 0, 0, 2, 3}, 8))
	for _, id := range []string{"0", "00", "zz", "3w5e11264sgsf", "3w5e11264sgsg", "+1", AppIDOf("s").String()} {
		f.Add([]byte(id))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		checkIDs(t, string(data))
		testenv.CheckAllocLimit(t, len(data), func() {
			if h, n, err := ParseHello(data); err == nil && n > 0 && !bytes.Equal(AppendHello(nil, h), data[:n]) {
				t.Errorf("%x was read as %+v", data[:n], h)
			}
			held, err := DecodeHolds(nil, data, MaxHeld)
			if enc := AppendHolds(nil, held); err == nil && len(held) <= maxHolds && !bytes.Equal(enc[headerSize:], data) {
				t.Errorf("%x was read as %+v", data, held)
			}
		})
		for _, g := range goldenBodies {
			b := reflect.New(reflect.TypeOf(g.body).Elem()).Interface().(body)
			var err error
			testenv.CheckAllocLimit(t, len(data), func() { err = b.Decode(data) })
			if err == nil && !bytes.Equal(b.Append(nil), data) {
				t.Errorf("%x was read as %+v", data, b)
			}
		}
	})
}

// checkIDs checks that s, if it parses as an app ID or room ID, survives a round trip. It also compares ParseRoomID with
// math/big.
func checkIDs(t *testing.T, s string) {
	t.Helper()
	testenv.CheckAllocLimit(t, len(s), func() {
		if app, err := ParseAppID(s); err == nil && app.String() != strings.ToLower(s) {
			t.Errorf("%q was read as the app %v", s, app)
		}
	})
	got, err := ParseRoomID(s)
	alphabet := strings.Trim(strings.ToLower(s), "0123456789abcdefghijklmnopqrstuvwxyz") == "" && s != "" && len(s) <= MaxRoomName
	if strings.ContainsRune(s, '\u212a') { // the Kelvin sign lowercases to an ASCII k, but is not a base-36 digit
		alphabet = false
	}
	want, ok := new(big.Int), false
	if alphabet { // math/big would allocate needlessly for input with invalid digits
		want, ok = want.SetString(s, 36)
	}
	if ok = ok && want.IsUint64(); ok != (err == nil) {
		t.Fatalf("%q: %v, want allowed %v", s, err, ok)
	}
	if ok && (uint64(got) != want.Uint64() || got.String() != want.Text(36)) {
		t.Errorf("%q is %v, want %s", s, got, want.Text(36))
	}
	if again, err := ParseRoomID(got.String()); err != nil || again != got {
		t.Errorf("round trip of %v returned %v, %v", got, again, err)
	}
}

package wire

import (
	"bytes"
	"net/netip"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// goldenCreators are NewRoom frames with the flag WithCreator. They are not among goldenFrames, because only Go's SDK receives them.
var goldenCreators = map[Creator]string{
	{User: "al", Addr: netip.MustParseAddr("192.0.2.1").As16()}: "00000031 0b 40 0000000000000001 0123456789abcdef 0000010000000203 " +
		"00000000000000000000ffffc0000201 0000 0002 616c 07",
	{User: "al", Addr: netip.MustParseAddr("2001:db8::1").As16(), Server: true}: "00000031 0b 40 0000000000000001 0123456789abcdef 0000010000000203 " +
		"20010db8000000000000000000000001 0001 0002 616c 07",
	{User: "al"}: "00000031 0b 40 0000000000000001 0123456789abcdef 0000010000000203 00000000000000000000000000000000 0000 0002 616c 07",
}

func TestGoldenCreators(t *testing.T) {
	for creator, hex := range goldenCreators {
		f := Frame{Type: NewRoom, Seq: 1, Room: gRoom, Epoch: gEpoch, Payload: []byte{7}}
		f.SetCreator(creator)
		if got := AppendFrame(nil, &f); !bytes.Equal(got, testenv.Unhex(hex)) {
			t.Errorf("%+v is encoded as %x", creator, got)
		}
		var decoded Frame
		if _, err := decoded.DecodeFirst(testenv.Unhex(hex)); err != nil || decoded.Creator() != creator {
			t.Errorf("%+v is decoded as %+v, %v", creator, decoded.Creator(), err)
		}
	}
}

func TestRefusalHasWholeSeconds(t *testing.T) {
	if got := FormatRefusal(2, "Too often"); got != "2 Too often" {
		t.Errorf("got %q", got)
	}
	for reason, want := range map[string]uint16{"2 Too often": 2, "Too often": 0, "-1 x": 0, "99999999999 x": 0, "": 0} {
		if wait, text := ParseRefusal(reason); wait != want || (text == reason) != (want == 0) {
			t.Errorf("%q: got %v and %q", reason, wait, text)
		}
	}
}

func FuzzCreate(f *testing.F) {
	for _, hex := range goldenCreators {
		f.Add(testenv.Unhex(hex))
	}
	f.Add([]byte("60 Too often"))
	f.Fuzz(func(t *testing.T, data []byte) {
		wait, text := ParseRefusal(string(data))
		if again, same := ParseRefusal(FormatRefusal(wait, text)); again != wait || same != text {
			t.Errorf("%q was read as %v and %q", data, wait, text)
		}
		var frame, copied Frame
		if n, err := frame.DecodeFirst(data); n == 0 || err != nil || frame.Type != NewRoom {
			return
		}
		copied.SetCreator(frame.Creator())
		if copied.Creator() != frame.Creator() || frame.Flags&WithCreator == 0 && frame.Creator() != (Creator{User: string(frame.User)}) {
			t.Errorf("%x was read as %+v", data, frame.Creator())
		}
	})
}

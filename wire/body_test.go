package wire

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

type body interface {
	Append([]byte) []byte
	Decode([]byte) error
}

var goldenBodies = []struct {
	body, empty body
	hex         string
}{
	{
		&RegisterBody{
			Incarnation: clientIDOf(gClient), Capacity: 100, Held: 2, Credit: 65536, MaxMessage: 1024,
			Secret: []byte("s3cr3t"), BackendName: []byte("store-1"), Region: []byte("eu"), Login: []byte("{}"), Version: []byte("1.4"),
		},
		&RegisterBody{},
		gClient + " 00000064 00000002 00010000 00000400 0006 733363723374 0007 73746f72652d31 0002 6575 0002 7b7d 0003 312e34",
	},
	{
		&RegisteredBody{Backend: 515, Gen: 4, HeartbeatMs: 5000, Credit: 65536, LeaseMs: 9000},
		&RegisteredBody{},
		"0000000000000203 00000004 00001388 00010000 00002328",
	},
	{
		&ConnectBody{
			App: AppIDOf("s3cr3t"), Client: clientIDOf(gClient), Next: 9, Seen: 8, Room: []byte("mf9g"), Token: []byte("t.o.k"),
			Version: []byte("1.4"),
		},
		&ConnectBody{},
		"4e738ca5563c06cfd0018299933d58db1dd8bf97f6973dc99bf6cdc64b5550bd " + gClient +
			" 0000000000000009 0000000000000008 0004 6d663967 0005 742e6f2e6b 0003 312e34",
	},
	{
		&ConnectedBody{Room: gRoom, Next: 9, Down: 8},
		&ConnectedBody{},
		"0123456789abcdef 0000000000000009 0000000000000008",
	},
	{
		&JoinBody{
			Room: []byte("Café"), Name: []byte("Alice"), Data: []byte{1, 2}, Addr: []byte("::1"), Transport: []byte("tcp"), RTTMs: 20,
			Version: []byte("1.4"),
		},
		&JoinBody{},
		"0005 436166c3a9 0005 416c696365 0002 0102 0003 3a3a31 0003 746370 00000014 0003 312e34",
	},
}

func TestGoldenBodies(t *testing.T) {
	for _, g := range goldenBodies {
		name := fmt.Sprintf("%T", g.body)
		want := testenv.Unhex(g.hex)
		if got := g.body.Append([]byte("x")); string(got) != "x"+string(want) {
			t.Errorf("%s: encoded\n %x, want\n %x", name, got[1:], want)
		}
		if err := g.empty.Decode(want); err != nil || !reflect.DeepEqual(g.empty, g.body) {
			t.Errorf("%s: decoded %+v, %v", name, g.empty, err)
		}
		for cut := range want {
			if err := g.empty.Decode(want[:cut]); !errors.Is(err, ErrShort) {
				t.Errorf("%s: %v for the first %d bytes", name, err, cut)
			}
		}
		if err := g.empty.Decode(append(want, 0)); !errors.Is(err, ErrTrailing) {
			t.Errorf("%s: %v for a byte too many", name, err)
		}
	}
}

func TestBodiesRefuseFieldsBeyondTheirLimits(t *testing.T) {
	good := RegisterBody{Secret: make([]byte, MaxSecret), BackendName: make([]byte, MaxBackendName), Region: make([]byte, MaxRegion), Login: make([]byte, MaxLogin), Version: make([]byte, MaxVersionText), Held: MaxHeld}
	if b := good.Append(nil); good.Check() != nil || len(b) > MaxFragment || good.Decode(b) != nil {
		t.Fatal("a registration at its limits is refused")
	}
	for name, change := range map[string]func(*RegisterBody){
		"secret":   func(b *RegisterBody) { b.Secret = make([]byte, MaxSecret+1) },
		"store id": func(b *RegisterBody) { b.BackendName = make([]byte, MaxBackendName+1) },
		"region":   func(b *RegisterBody) { b.Region = make([]byte, MaxRegion+1) },
		"login":    func(b *RegisterBody) { b.Login = make([]byte, MaxLogin+1) },
		"version":  func(b *RegisterBody) { b.Version = make([]byte, MaxVersionText+1) },
		"held":     func(b *RegisterBody) { b.Held = MaxHeld + 1 },
	} {
		bad := good
		change(&bad)
		if err := bad.Check(); !errors.Is(err, ErrTooBig) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, bad := range []RegisterBody{{Secret: []byte("s")}, {BackendName: []byte("s")}} {
		if err := bad.Check(); !errors.Is(err, ErrField) {
			t.Errorf("%+v: %v", bad, err)
		}
		expectPanic(t, func() { bad.Append(nil) })
	}
	connect := ConnectBody{Room: bytes.Repeat([]byte("0"), 64), Token: make([]byte, MaxToken)}
	if b := connect.Append(nil); len(b) > MaxFragment || connect.Decode(b) != nil {
		t.Error("a connect at its limits is refused")
	}
	for _, c := range []struct {
		bad interface {
			body
			Check() error
		}
		want error
	}{
		{&ConnectBody{Room: []byte("a"), Token: make([]byte, MaxToken+1)}, ErrTooBig},
		{&ConnectBody{Room: []byte("a"), Version: make([]byte, MaxVersionText+1)}, ErrTooBig},
		{&ConnectBody{Room: bytes.Repeat([]byte("a"), MaxRoomName+1)}, ErrRoomName},
		{&ConnectBody{Room: []byte{0xff}}, ErrRoomName},
		{&ConnectBody{}, ErrRoomName},
		{&JoinBody{Room: make([]byte, MaxRoomName+1)}, ErrTooBig},
		{&JoinBody{Name: make([]byte, MaxName+1)}, ErrTooBig},
		{&JoinBody{Data: make([]byte, MaxJoinData+1)}, ErrTooBig},
		{&JoinBody{Addr: make([]byte, MaxAddr+1)}, ErrTooBig},
		{&JoinBody{Transport: make([]byte, MaxTransport+1)}, ErrTooBig},
		{&JoinBody{Version: make([]byte, MaxVersionText+1)}, ErrTooBig},
	} {
		if err := c.bad.Check(); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v, want %v", c.bad, err, c.want)
		}
		expectPanic(t, func() { c.bad.Append(nil) })
	}
}

func expectPanic(t *testing.T, f func()) {
	t.Helper()
	defer func() {
		if r := recover(); r == nil || !strings.HasPrefix(fmt.Sprint(r), "wire: ") {
			t.Errorf("recovered %v, want a panic of wire", r)
		}
	}()
	f()
}

func TestHolds(t *testing.T) {
	held := make([]Held, 2*maxHolds+1)
	for i := range held {
		held[i] = Held{Room: RoomID(i), Epoch: MakeEpoch(1, uint64(i))}
	}
	b := AppendHolds(nil, held)
	if want := testenv.Unhex("00008002 16 00 0000000000000000 0000010000000000 0000000000000001 0000010000000001"); !bytes.HasPrefix(b, want) {
		t.Fatalf("begins with %x", b[:len(want)])
	}
	var got []Held
	frames := 0
	for len(b) > 0 {
		body, n, err := SplitFrame(b, MaxFrame)
		var f Frame
		if err != nil || n == 0 || f.Decode(body) != nil || f.Type != Hold {
			t.Fatalf("frame %d: %d, %v, %v", frames, n, err, f.Type)
		}
		if got, err = DecodeHolds(got, f.Payload, len(held)); err != nil {
			t.Fatal(err)
		}
		b = b[n:]
		frames++
	}
	if frames != 3 || !reflect.DeepEqual(got, held) {
		t.Errorf("decoded %d rooms from %d frames", len(got), frames)
	}
	if AppendHolds(nil, nil) != nil {
		t.Error("an empty list takes a frame")
	}
	if _, err := DecodeHolds(got, make([]byte, heldSize), len(held)); !errors.Is(err, ErrTooBig) {
		t.Errorf("one room more than announced: %v", err)
	}
	for _, size := range []int{0, 1, 15, 17} {
		if _, err := DecodeHolds(nil, make([]byte, size), 9); !errors.Is(err, ErrShort) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestGoldenConnectWithBackendVersion(t *testing.T) {
	body := ConnectBody{Room: []byte("a"), Token: []byte("t"), Version: []byte("7"), BackendVersion: []byte("1.4")}
	withFields := func(hex string) []byte {
		return append(make([]byte, 64), testenv.Unhex("0001 61 0001 74 0001 37 "+hex)...)
	}
	want := withFields("0003 312e34")
	if got := body.Append(nil); !bytes.Equal(got, want) {
		t.Errorf("encoded %x, want %x", got, want)
	}
	var decoded ConnectBody
	if err := decoded.Decode(want); err != nil || !reflect.DeepEqual(decoded, body) {
		t.Errorf("decoded %+v, %v", decoded, err)
	}
	if err := decoded.Decode(withFields("0000")); !errors.Is(err, ErrTrailing) {
		t.Errorf("empty version: %v", err)
	}
	if err := decoded.Decode(append(withFields("0041"), make([]byte, 65)...)); !errors.Is(err, ErrBackendVersion) {
		t.Errorf("long version: %v", err)
	}
}

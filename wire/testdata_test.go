package wire

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

var update = flag.Bool("update", false, "write the JSON files in testdata")

// The codecs in other languages are tested against testdata/frames.json, so the file must match the golden frames.
func TestGoldenFramesForOtherLanguages(t *testing.T) {
	type golden struct {
		Name  string         `json:"name"`
		Frame map[string]any `json:"frame"`
		Hex   string         `json:"hex"`
	}
	var all []golden
	for _, g := range goldenFrames {
		if g.frame.Type != Connect && g.frame.Type != Connected { // the next loop adds these two types with their bodies
			all = append(all, golden{g.name, fieldsByName(&g.frame), fmt.Sprintf("%x", testenv.Unhex(g.hex))})
		}
	}
	for _, g := range goldenBodies {
		f := Frame{Payload: testenv.Unhex(g.hex)}
		var fields map[string]any
		switch b := g.body.(type) {
		case *ConnectBody:
			f.Type, f.Flags = Connect, Resumed
			fields = map[string]any{
				"flags": f.Flags, "app": hex.EncodeToString(b.App[:]), "client": hex.EncodeToString(b.Client[:]), "next": b.Next, "seen": b.Seen,
				"name": hex.EncodeToString(b.Room), "token": hex.EncodeToString(b.Token), "version": hex.EncodeToString(b.Version),
			}
		case *ConnectedBody:
			f.Type = Connected
			fields = map[string]any{"room": fmt.Sprintf("%x", uint64(b.Room)), "next": b.Next, "down": b.Down}
		default:
			continue
		}
		fields["type"] = f.Type
		all = append(all, golden{f.Type.String(), fields, fmt.Sprintf("%x", AppendFrame(nil, &f))})
	}
	checkGolden(t, "testdata/frames.json", all)
}

// checkGolden checks that the named file holds the JSON encoding of v. With -update, it rewrites the file first.
func checkGolden(t *testing.T, name string, v any) {
	t.Helper()
	want, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	want = append(want, '\n')
	if *update {
		if err := os.WriteFile(name, want, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is not up to date (%v): run go test ./wire -update", name, err)
	}
}

// fieldsByName returns the nonzero fields of f, keyed by name.
func fieldsByName(f *Frame) map[string]any {
	fields := map[string]any{"type": f.Type}
	for name, v := range map[string]uint64{
		"flags": uint64(f.Flags), "channel": uint64(f.Channel), "seq": f.Seq, "gen": uint64(f.Gen), "code": uint64(f.Code),
		"index": f.Index, "size": uint64(f.Size),
	} {
		if v != 0 {
			fields[name] = v
		}
	}
	for name, v := range map[string]uint64{"room": uint64(f.Room), "epoch": uint64(f.Epoch), "node": uint64(f.Conn.Node), "conn": f.Conn.Seq} {
		if v != 0 {
			fields[name] = fmt.Sprintf("%x", v)
		}
	}
	for name, v := range map[string][]byte{"client": f.Client[:], "user": f.User, "payload": f.Payload} {
		if len(bytes.Trim(v, "\x00")) > 0 {
			fields[name] = hex.EncodeToString(v)
		}
	}
	return fields
}

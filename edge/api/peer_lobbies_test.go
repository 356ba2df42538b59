package api

import (
	"encoding/json"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestEncodedLobbiesFitInOneRPC(t *testing.T) {
	config, err := json.Marshal(string(make([]byte, MaxLobbyConfig/6-1))) // JSON escapes each zero byte as 6 bytes
	if err != nil {
		t.Fatal(err)
	}
	list := make([]Lobby, MaxPeerLobbies)
	for i := range list {
		list[i] = Lobby{Room: wire.RoomID(i), Visibility: "public", InitialConfig: config}
	}
	text := EncodeLobbies(list)
	if len(text) > maxPeerLobbyBytes {
		t.Fatalf("encoded %d bytes", len(text))
	}
	var got []Lobby
	if err := json.Unmarshal(text, &got); err != nil || len(got) < 100 || got[99].Room != 99 || string(got[99].InitialConfig) != string(config) {
		t.Errorf("%d lobbies: %v", len(got), err)
	}
	if text := EncodeLobbies(nil); string(text) != "[]" {
		t.Errorf("EncodeLobbies(nil) = %s, want []", text)
	}
}

package wire

import (
	"encoding/hex"
	"testing"
)

func TestRegisteredBodyWithARegion(t *testing.T) {
	body := RegisteredBody{Backend: 1, Gen: 2, HeartbeatMs: 3, Credit: 4, LeaseMs: 5, Region: "syd"}
	encoded := body.Append(nil)
	if got, want := hex.EncodeToString(encoded), "0000000000000001000000020000000300000004000000050003737964"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	var decoded RegisteredBody
	if err := decoded.Decode(encoded); err != nil || decoded != body {
		t.Errorf("decoded %+v, %v", decoded, err)
	}
}

package wire

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"
)

func TestGoldenConnectWithRegion(t *testing.T) {
	body := ConnectBody{Room: []byte("a"), Region: []byte("syd")}
	encoded := body.Append(nil)
	if got, want := hex.EncodeToString(encoded[64:]), "000161"+"0000"+"0000"+"0000"+"0003737964"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	var decoded ConnectBody
	if err := decoded.Decode(encoded); err != nil || string(decoded.Region) != "syd" || len(decoded.BackendVersion) > 0 {
		t.Errorf("got %+v, %v", decoded, err)
	}
	withoutRegion := encoded[:len(encoded)-5]
	if err := decoded.Decode(append(withoutRegion, 0, 0)); !errors.Is(err, ErrTrailing) {
		t.Errorf("an empty region: %v", err)
	}
	if err := decoded.Decode(append(withoutRegion, 0, 1, '\n')); !errors.Is(err, ErrRegion) {
		t.Errorf("a line break: %v", err)
	}
}

func TestCheckRegion(t *testing.T) {
	for region, valid := range map[string]bool{"": true, "São Paulo": true, strings.Repeat("x", 65): false, "a\x1b[2J": false, "\xff": false} {
		if err := CheckRegion(region); (err == nil) != valid {
			t.Errorf("%q: %v", region, err)
		}
	}
}

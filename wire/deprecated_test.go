package wire

import (
	"errors"
	"testing"
)

func TestBodiesOfTheFirstReleaseAskForARebuild(t *testing.T) {
	body := func(fixed int, fields ...string) []byte {
		p := make([]byte, fixed)
		for _, f := range fields {
			p = appendField(p, []byte(f))
		}
		return p
	}
	for _, c := range []struct {
		decode func([]byte) error
		body   []byte
	}{
		{new(RegisterBody).Decode, body(28, "dev-secret", "store-1", "eu", `{"nickname":{}}`)},
		{new(RegisterBody).Decode, body(28, "s", "b", "", "")},
		{new(ConnectBody).Decode, body(64, "5", "a-token")},
	} {
		if err := c.decode(c.body); !errors.Is(err, ErrOldSDK) || len(err.Error()) > MaxReason {
			t.Errorf("decode %x: %v, want ErrOldSDK", c.body, err)
		}
		if err := c.decode(c.body[:len(c.body)-1]); err == nil || errors.Is(err, ErrOldSDK) {
			t.Errorf("decode %x without its last byte: %v, want another error", c.body, err)
		}
	}
}

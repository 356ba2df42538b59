package wire

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

// The key derivation must never change, or nodes would reject the tokens that existing app servers sign.
func TestTokenKeyOfASecret(t *testing.T) {
	const want = "03f094edffd312a92d38b1a8c62c14f52eda0f52ae56cff7beef33a8252835b4" // computed with Node's crypto.hkdfSync
	if got := hex.EncodeToString(TokenKeyOf("dev-secret").Seed()); got != want {
		t.Errorf("seed %s, want %s", got, want)
	}
	if TokenKeyOf("a").Equal(TokenKeyOf("b")) {
		t.Error("two secrets have one key")
	}
}

func TestSecretIsNeverShown(t *testing.T) {
	const planted = "canary-7f3a"
	s := Secret(planted)
	var log bytes.Buffer
	for _, h := range []slog.Handler{slog.NewTextHandler(&log, nil), slog.NewJSONHandler(&log, nil)} {
		l := slog.New(h)
		l.Info("m", "secret", s, "struct", struct{ S Secret }{s}, "err", fmt.Errorf("with %s", s))
		l.Info("m", "list", []Secret{s}, "any", any(s), "pointer", &s)
	}
	out := log.String()
	for _, verb := range []string{"%s", "%v", "%+v", "%#v", "%q", "%x", "%X", "%d"} {
		out += fmt.Sprintf(verb, s) + fmt.Sprintf(verb, struct{ S Secret }{s})
	}
	encoded, err := json.Marshal(map[string]any{"s": s})
	if err != nil {
		t.Fatal(err)
	}
	out += string(encoded) + s.String()
	for _, form := range []string{planted, hex.EncodeToString([]byte(planted)), strings.ToUpper(hex.EncodeToString([]byte(planted)))} {
		if strings.Contains(out, form) {
			t.Errorf("the secret is shown: %s", out)
		}
	}
}

func TestMintedSecrets(t *testing.T) {
	seen := map[Secret]bool{}
	for range 100 {
		s := NewSecret()
		if len(s) != 43 || seen[s] {
			t.Fatalf("minted %d bytes, seen %v", len(s), seen[s])
		}
		seen[s] = true
	}
}

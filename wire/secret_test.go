package wire

import (
	"encoding/hex"
	"testing"
)

// Changing the derivation would invalidate the tokens of existing programs.
func TestTokenKeyOfASecret(t *testing.T) {
	const want = "03f094edffd312a92d38b1a8c62c14f52eda0f52ae56cff7beef33a8252835b4" // computed with Node's crypto.hkdfSync
	if got := hex.EncodeToString(TokenKeyOf("dev-secret").Seed()); got != want {
		t.Errorf("seed %s, want %s", got, want)
	}
	if TokenKeyOf("a").Equal(TokenKeyOf("b")) {
		t.Error("two secrets have one key")
	}
}

package usertext

import (
	"math/rand/v2"
	"testing"
)

func TestRandomSecretsAreNotPlaceholders(t *testing.T) {
	const hex = "0123456789abcdef"
	const alphanumeric = hex + "ghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	random := rand.New(rand.NewPCG(1, 2))
	for _, alphabet := range []string{hex, alphanumeric + "+/", alphanumeric + "-_", alphanumeric + "!@#$%^&*()<>{}"} {
		for range 2000 {
			secret := make([]byte, 32)
			for i := range secret {
				secret[i] = alphabet[random.IntN(len(alphabet))]
			}
			if kind := PlaceholderKind(string(secret)); kind != "" {
				t.Errorf("%s looks like %s", secret, kind)
			}
		}
	}
}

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

func TestCommandsArePlaceholdersButChosenWordsAreNot(t *testing.T) {
	for secret, want := range map[string]bool{
		"<(openssl rand -hex 32)":                      true,
		"tr -dc a-z </dev/urandom | head -c 32":        true,
		"<%= ENV['TRUNKLINE_SECRET'] %>":               true,
		"INTEGRATION_TEST_ONLY_SECRET":                 false,
		"ci-secret-not-for-production-change-me":       false,
		"the-exchange-mechanism-of-my-game-7f3a9c1b20": false,
	} {
		if got := PlaceholderKind(secret); (got != "") != want {
			t.Errorf("%s: got %q", secret, got)
		}
	}
}

package auth

import (
	"crypto/ed25519"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func TestGuestIsRenewableUntilTheWindowEnds(t *testing.T) {
	retired := map[string]ed25519.PublicKey{}
	rig := newTokenRig(t, func(c *Config) {
		c.Retired = func(kid string) (ed25519.PublicKey, bool) { return retired[kid], retired[kid] != nil }
	})
	ann := Identity{Type: TypeNickname, ID: "abc", Name: "Zoë"}
	token := mustMint(t, rig.Tokens, ann)
	retired["n1.1"] = rig.keys["n1.1"]
	delete(rig.keys, "n1.1")
	if _, err := rig.Verify([]byte(token)); !errors.Is(err, RefusedKey) {
		t.Errorf("Verify with a retired key: %v", err)
	}
	rig.clock.now = rig.clock.now.Add(DefaultTTL + RenewalWindow - time.Second)
	if got, err := rig.VerifyGuest(testApp, token); got != ann || err != nil {
		t.Errorf("in the last second: %+v, %v", got, err)
	}
	rig.clock.now = rig.clock.now.Add(time.Second)
	if _, err := rig.VerifyGuest(testApp, token); !errors.Is(err, RefusedTime) {
		t.Errorf("after the window: %v", err)
	}
}

func TestOnlyANodesGuestIsRenewable(t *testing.T) {
	rig := newAppRig(t)
	guest := func(key ed25519.PrivateKey, kid string, changes ...any) string {
		changes = append([]any{"type", TypeAnonymous, "id", "abc", "iss", "test-cluster"}, changes...)
		return forgeToken(t, jwt.SigningMethodEdDSA, key, map[string]any{"kid": kid}, rig.claims(changes...))
	}
	for name, c := range map[string]struct {
		token string
		want  error
	}{
		"a guest":                      {guest(rig.key, "n1.1"), nil},
		"an account at Google":         {guest(rig.key, "n1.1", "type", TypeGoogle), RefusedClaims},
		"an account at another issuer": {guest(rig.key, "n1.1", "type", "acme"), RefusedClaims},
		"an app's token":               {guest(rig.first, "n1.1", "iss", nil), RefusedClaims},
		"an app that poses as a node":  {guest(rig.first, "n1.1"), RefusedSignature},
		"another app":                  {guest(rig.key, "n1.1", "aud", otherApp), RefusedClaims},
		"another cluster":              {guest(rig.key, "n1.1", "iss", "other"), RefusedClaims},
		"an unknown key":               {guest(rig.key, "n2.1"), RefusedKey},
		"no expiry":                    {guest(rig.key, "n1.1", "exp", nil), RefusedClaims},
		"no user":                      {guest(rig.key, "n1.1", "id", nil), RefusedClaims},
		"too large":                    {strings.Repeat("a", MaxToken+1), RefusedSize},
	} {
		if _, err := rig.VerifyGuest(testApp, c.token); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

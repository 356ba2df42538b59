package main

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestKeyOfAnAppIsPrintedForOtherLibraries(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "secret", "s3cr3t\n", 0o600)
	want := wire.TokenKeyOf("s3cr3t")
	term := newTestCLI("")
	if status := runCLI(t, term, "apps", "key", "--secret-file", file); status != exitOK {
		t.Fatalf("status %d: %s", status, term.err.String())
	}
	block, rest := pem.Decode([]byte(term.out.String()))
	if block == nil || len(rest) > 0 {
		t.Fatal("the output is not one block of PEM")
	}
	if key, err := x509.ParsePKCS8PrivateKey(block.Bytes); err != nil || !want.Equal(key.(ed25519.PrivateKey)) {
		t.Errorf("wrong key in PEM: %v", err)
	}
	term = newTestCLI("")
	if status := runCLI(t, term, "apps", "key", "--json", "--secret-file", file); status != exitOK {
		t.Fatalf("status %d: %s", status, term.err.String())
	}
	var jwk struct{ Kty, Crv, X, D string }
	if err := json.Unmarshal([]byte(term.out.String()), &jwk); err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	if jwk.Kty != "OKP" || jwk.Crv != "Ed25519" || jwk.D != text(want.Seed()) || jwk.X != text(want.Public().(ed25519.PublicKey)) {
		t.Error("wrong JSON Web Key")
	}
}

// Tokens signed with the app's secret are valid both before and after the app's first backend attaches.
func TestConnectWithATokenOfTheApp(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	tokenFile := func(token sdk.UserToken) string {
		t.Helper()
		text, err := sdk.IssueToken(server.DevSecret, token)
		if err != nil {
			t.Fatal(err)
		}
		return writeFile(t, "token", text, 0o600)
	}
	a.mustFail(t, "trunkline backends", "connect", "abc", "--timeout", "400ms", "--token-file", tokenFile(sdk.UserToken{User: "ann"}))
	startEcho(t, a)
	a.expectEcho(t, "hello\n", "abc", "--token-file", tokenFile(sdk.UserToken{User: "ann", Room: "abc"}))
	a.mustFail(t, "another room", "connect", "abc", "--token-file", tokenFile(sdk.UserToken{User: "ann", Room: "def"}))
}

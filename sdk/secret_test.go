package sdk

import (
	"crypto/ed25519"
	"encoding/base64"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// savedFiles are the text "s3cr3t" as editors and shells save it.
var savedFiles = []string{
	"s3cr3t\n", "s3cr3t\r\n", " s3cr3t \n\n", "\ufeffs3cr3t\n", "\xff\xfes\x003\x00c\x00r\x003\x00t\x00\r\x00\n\x00",
}

func TestTokenIsSignedWithTheSecretOfItsApp(t *testing.T) {
	expect := func(text string, claims UserToken, want string) {
		t.Helper()
		claims.User = "ann"
		token, err := IssueToken(Secret(text), claims)
		if err != nil {
			t.Fatal(err)
		}
		parts := strings.Split(token, ".")
		payload, _ := base64.RawURLEncoding.DecodeString(parts[1])
		signature := ed25519.Sign(wire.TokenKeyOf(want), []byte(parts[0]+"."+parts[1]))
		if !strings.Contains(string(payload), wire.AppIDOf(want).String()) || parts[2] != base64.RawURLEncoding.EncodeToString(signature) {
			t.Errorf("the token of %q is not for the app of %q", text, want)
		}
	}
	for _, text := range savedFiles {
		expect(text, UserToken{}, "s3cr3t")
		expect(text, UserToken{App: strings.ToUpper(testApp) + "\n"}, "s3cr3t")
		expect(text, UserToken{ExactSecret: true}, text)
		expect(text, UserToken{App: wire.AppIDOf(text).String()}, text)
	}
	expect("\ufeffs3cr3t\n", UserToken{App: wire.AppIDOf("\ufeffs3cr3t").String()}, "\ufeffs3cr3t")
	expect("\x90random\r\x80\n", UserToken{}, "\x90random\r\x80\n")
	if _, err := IssueToken(" \n", UserToken{User: "ann"}); err == nil || !strings.Contains(err.Error(), "white space") {
		t.Errorf("a blank secret: %v", err)
	}
}

func TestTokenFromAFileIsCleaned(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(`{"stateId": "` + r.Header.Get("Authorization") + `"}`))
	}))
	defer server.Close()
	for _, text := range savedFiles {
		tokens := tokenKeeper{fixed: text}
		if got, _ := tokens.fetch(t.Context(), false); got != "s3cr3t" {
			t.Errorf("the client sends %q", got)
		}
		if got, err := (API{URL: server.URL, App: testApp, HTTPClient: server.Client()}).Create(t.Context(), text, nil); got != "Bearer s3cr3t" {
			t.Errorf("the API sends %q (error %v)", got, err)
		}
	}
}

func TestBackendLooksForAnExistingAppBeforeItCleansItsSecret(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			exact      bool
			rejections int
			want       Secret
			existing   bool
		}{{false, 0, "\ufeffsought\n", true}, {false, 1, "\ufeffsought", true}, {false, 2, "sought", false}, {true, 0, "\ufeffsought\n", false}} {
			node := newTunnelNode(t)
			for range c.rejections {
				node.rejectReasons <- wire.CodeUnknownApp.String()
			}
			runBackend(t, BackendConfig{Addrs: []string{node.addr()}, Plain: true, Secret: "\ufeffsought\n", ExactSecret: c.exact}, Handlers{})
			if got := node.nextTunnel(t).reg; got.Secret != c.want || got.ExistingApp != c.existing {
				t.Errorf("after %d rejections, the secret is %q (existing app %t), want %q", c.rejections, string(got.Secret), got.ExistingApp, string(c.want))
			}
		}
	})
}

func TestAttachedBackendNeverChangesItsApp(t *testing.T) {
	var log strings.Builder
	search := newSecretSearch("attached\n", readSecret("attached\n", false))
	for range 2 {
		search.settle(slog.New(slog.NewTextHandler(&log, nil)))
	}
	if search.advance(&tunnel.CodeError{Code: wire.CodeUnknownApp}) || strings.Count(log.String(), "white space") != 1 {
		t.Errorf("the backend tries another secret, or has not warned once: %s", log.String())
	}
}

func TestTokenIsForTheAppOfTheAttachedBackend(t *testing.T) {
	const text = "kept\n"
	for rejections, want := range []Secret{text, "kept"} {
		search := newSecretSearch(text, readSecret(text, false))
		for range rejections {
			search.advance(&tunnel.CodeError{Code: wire.CodeUnknownApp})
		}
		search.settle(slog.New(slog.DiscardHandler))
		if got, app, err := (UserToken{}).signer(text); got != want || app != wire.AppIDOf(string(want)) {
			t.Errorf("after %d rejections, %q signs for app %s (error %v), want %q", rejections, string(got), app, err, string(want))
		}
		if got, _, _ := (UserToken{App: testApp}).signer(text); got != want {
			t.Errorf("after %d rejections, the second secret of an app is %q, want %q", rejections, string(got), string(want))
		}
	}
}

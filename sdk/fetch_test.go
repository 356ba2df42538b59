package sdk

import (
	"crypto/ed25519"
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestFetchRoomSendsAServerToken(t *testing.T) {
	seen := make(chan *http.Request, 1)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		seen <- req
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(http.StatusFound)
		_, _ = io.Copy(w, req.Body)
	}))
	defer node.Close()
	for _, authorization := range []string{"", "Basic x"} {
		req := httptest.NewRequest("POST", "/a%2Fb|?c=d", strings.NewReader("hi"))
		req.Header.Set("Authorization", authorization)
		resp, err := FetchRoom(FetchConfig{URL: node.URL + "/base/", Secret: "s", HTTPClient: node.Client()}, "x/é", req)
		testenv.Check(t, err)
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		got := <-seen
		target, token, _ := strings.Cut(got.RequestURI, "&token=")
		if header := got.Header.Get("Authorization"); authorization == "" {
			token = strings.TrimPrefix(header, "Bearer ")
		} else if header != authorization {
			t.Errorf("Authorization is %q", header)
		}
		if target != "/base/room/x%2F%C3%A9/a%2Fb%7C?c=d" || resp.StatusCode != http.StatusFound || string(body) != "hi" {
			t.Errorf("sent %s, and got %d %s", target, resp.StatusCode, body)
		}
		parts := strings.Split(token, ".")
		claims, _ := base64.RawURLEncoding.DecodeString(parts[1])
		signature, _ := base64.RawURLEncoding.DecodeString(parts[2])
		if !strings.HasSuffix(string(claims), `"room":"x/é","server":true}`) ||
			!ed25519.Verify(wire.TokenKeyOf("s").Public().(ed25519.PublicKey), []byte(parts[0]+"."+parts[1]), signature) {
			t.Errorf("wrong token with the claims %s", claims)
		}
	}
}

func TestFetchRoomErrorsAreClearAndHaveNoToken(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer node.Close()
	for _, test := range []struct{ url, secret, room, target, want string }{
		{"localhost:8080", "s", "a", "/", "invalid FetchConfig.URL"},
		{node.URL, "", "a", "/", "secret is empty"},
		{node.URL, "s", "", "/", "name is empty"},
		{node.URL, "s", "a", "/?token=1", "is reserved"},
		{node.URL, "s", "a", "/", `/room/a/": `},
	} {
		req := httptest.NewRequest("GET", test.target, nil)
		req.Header.Set("Authorization", "Basic x")
		_, err := FetchRoom(FetchConfig{URL: test.url, Secret: Secret(test.secret), HTTPClient: node.Client()}, test.room, req)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "token=") {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

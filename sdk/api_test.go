package sdk

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func newTestAPI(t *testing.T, handler http.HandlerFunc) API {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return API{URL: server.URL + "/", App: "app", HTTPClient: server.Client()}
}

func TestAPILogsInAndCreatesRooms(t *testing.T) {
	// The server echoes each request in the token and room fields, so that the test can inspect it.
	api := newTestAPI(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		request := fmt.Sprintf("%s %s [%s] %s", r.Method, r.URL, r.Header.Get("Authorization"), body)
		fmt.Fprintf(w, `{"token":%q,"stateId":%[1]q}`, request)
	})
	got, err := api.LoginAnonymous(t.Context())
	if want := "POST /app/login/anonymous [] {}"; got != want {
		t.Errorf("LoginAnonymous = %q, %v; want %q", got, err, want)
	}
	got, err = api.Login(t.Context(), "apple", Credentials{IDToken: "id", Nonce: "n"})
	if want := `POST /app/login/apple [] {"idToken":"id","nonce":"n"}`; got != want {
		t.Errorf("Login = %q, %v; want %q", got, err, want)
	}
	got, err = api.Create(t.Context(), "token", []byte("data"))
	if want := "POST /app/create [Bearer token] data"; got != want {
		t.Errorf("Create = %q, %v; want %q", got, err, want)
	}
}

func TestAPIReturnsErrorResponses(t *testing.T) {
	for body, want := range map[string]APIError{
		`{"code":"no_backend","message":"No backend."}`: {503, "no_backend", "No backend.", 2 * time.Second},
		`<html>Bad Gateway</html>`:                      {502, "", "", 2 * time.Second},
	} {
		api := newTestAPI(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "2")
			http.Error(w, body, want.Status)
		})
		_, err := api.Create(t.Context(), "token", nil)
		if got, ok := errors.AsType[*APIError](err); !ok || *got != want {
			t.Errorf("Create returned %v, want %+v", err, want)
		}
	}
}

func TestAPINamesInvalidFields(t *testing.T) {
	for api, want := range map[API]string{
		{App: "app"}:                          "API.URL",
		{URL: "localhost:1", App: "app"}:      "API.URL",
		{URL: "127.0.0.1:1", App: "app"}:      "API.URL",
		{URL: "ws://127.0.0.1:1", App: "app"}: "API.URL",
		{URL: "http://127.0.0.1:1"}:           "API.App",
	} {
		if _, err := api.LoginAnonymous(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: got %v, want an error about %s", api, err, want)
		}
	}
}

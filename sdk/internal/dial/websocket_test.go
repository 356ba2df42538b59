package dial

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/websocket"
)

func TestWebSocketAddressKeepsItsPrefix(t *testing.T) {
	for path, want := range map[string]string{
		"":                  "/connect/app",
		"/":                 "/connect/app",
		"/edge":             "/edge/connect/app",
		"/my%2Fgames/edge/": "/my%2Fgames/edge/connect/app",
		"/connect/app":      "/connect/app", // no prefix
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.RequestURI != want {
				http.NotFound(w, r)
			} else if conn, _, _, err := (ws.HTTPUpgrader{Protocol: func(string) bool { return true }}).Upgrade(r, w); err == nil {
				conn.Close()
			}
		}))
		u, _ := url.Parse(strings.Replace(server.URL, "http", "ws", 1) + path)
		if conn, err := (&Dialer{App: "app"}).connectWebSocket(t.Context(), u, websocket.Options{}); err != nil {
			t.Errorf("the address with the path %q did not reach %s: %v", path, want, err)
		} else {
			conn.Close()
		}
		server.Close()
	}
}

package agent

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestRequestDoesNotReuseTheConnectionOfAProbe(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			return
		}
		conn, _, _ := http.NewResponseController(w).Hijack() // as a WebSocket library does, which then abandons the connection
		t.Cleanup(func() { _ = conn.Close() })
		_, _ = io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")
	}))
	defer server.Close()
	home, err := url.Parse(server.URL)
	testenv.Check(t, err)
	s := newUpstream(server.URL, home, nil, nil)
	defer s.transport.CloseIdleConnections()

	_, err = s.get(t.Context(), home, http.Header{})
	testenv.Check(t, err)
	response, err := (&http.Client{Transport: s.transport, Timeout: 10 * time.Second}).Post(server.URL, "", nil)
	testenv.Check(t, err)
	testenv.Check(t, response.Body.Close())
}

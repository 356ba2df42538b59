package agent

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

type endlessBody struct{}

func (endlessBody) Read(p []byte) (int, error) { return len(p), nil }
func (endlessBody) Close() error               { return nil }

// sendUpload returns the response's status and body.
func sendUpload(t *testing.T, server *httptest.Server, body io.ReadCloser, length int64) (string, error) {
	transport, u := newTransport(), &upload{body: body, watch: newHangWatch(nil, nil)}
	transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	defer transport.CloseIdleConnections()
	defer u.end()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, body)
	req.ContentLength = length
	response, err := u.roundTrip(transport, req)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, text), err
}

// respondAndClose leaves the request's body unread, so that the close resets the connection.
func respondAndClose(response string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, response)
	}
}

func TestEarlyResponseSurvivesTheServersClose(t *testing.T) {
	text := strings.Repeat("x", 8000) // more than the transport reads with the head
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		server := start(respondAndClose("HTTP/1.1 413 Too Large\r\nContent-Length: 8000\r\n\r\n" + text))
		defer server.Close()
		for i := range 50 {
			if got, err := sendUpload(t, server, endlessBody{}, []int64{-1, 1 << 40}[i%2]); got != "413 "+text || err != nil {
				t.Fatalf("%s: got %.20q, %v", server.URL, got, err)
			}
		}
	}
}

func TestUploadFailsWithItsServerWhileTheClientIsSilent(t *testing.T) {
	server := httptest.NewServer(respondAndClose(""))
	defer server.Close()
	silent, _ := io.Pipe()
	failure := make(chan error, 1)
	go func() {
		_, err := sendUpload(t, server, silent, 10)
		failure <- err
	}()
	if testenv.Receive(t, failure, "the upload still waits") == nil {
		t.Error("the upload has succeeded")
	}
}

func TestUploadKeepsItsBodyAfterAFailedDial(t *testing.T) {
	echoLine := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		line, _ := bufio.NewReader(req.Body).ReadString('\n')
		respondAndClose("HTTP/1.1 200 OK\r\n\r\n"+line)(w, req)
	})
	down, up := httptest.NewServer(echoLine), httptest.NewServer(echoLine)
	defer up.Close()
	down.Close()
	body, client := io.Pipe()
	go fmt.Fprintln(client, "start")
	if _, err := sendUpload(t, down, body, 100); !isUnreached(err) {
		t.Fatalf("got %v", err)
	}
	if got, err := sendUpload(t, up, body, 100); got != "200 start\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestSlowUploadIsNoHangButAnUnreadOneIs(t *testing.T) {
	withHangWatch(t, func(_ *testing.T, h *hangFixture) {
		h.hangs.Store(true) // a server with one thread answers no probe during an upload
		body, client := io.Pipe()
		u := &upload{body: body, watch: h.hangWatch}
		h.uploads.Store(u, nil)
		go func() { _, _ = io.CopyN(io.Discard, u, 3) }()
		for range 3 {
			h.expectAfter(time.Minute)
			fmt.Fprint(client, "x")
		}
		h.expectAfter(7500*time.Millisecond, sdk.Degraded, sdk.Failed)
	})
}

func TestServerThatReadsAnUploadKeepsItsRooms(t *testing.T) {
	withHangWatch(t, func(_ *testing.T, h *hangFixture) {
		h.hangs.Store(true)
		h.beginWait()
		u := &upload{body: endlessBody{}, watch: h.hangWatch, passed: maxSocketBuffers}
		for range 60 {
			_, _ = u.Read(make([]byte, 1))
			time.Sleep(time.Second)
		}
		h.expectAfter(0, sdk.Degraded)
	})
}

package websocket

import (
	"bufio"
	"context"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/gobwas/ws"
)

const (
	switching = "HTTP/1.1 101 Switching Protocols\r\n"
	fields    = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: KEY\r\n"
)

// upgradeWith responds with the text and then with "frames". It replaces KEY with the right value of Sec-WebSocket-Accept.
func upgradeWith(t *testing.T, response string) (*Conn, error) {
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	go func() {
		defer server.Close()
		if r, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
			sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + acceptSuffix))
			io.WriteString(server, strings.ReplaceAll(response, "KEY", base64.StdEncoding.EncodeToString(sum[:]))+"frames")
		}
	}()
	return upgrade(client, &url.URL{Host: "example.com"}, Options{Protocol: "chat"})
}

func TestResponsesThatBrowsersAcceptAreAccepted(t *testing.T) {
	for name, response := range map[string]string{
		"no reason phrase":  "HTTP/1.1 101\r\n" + fields,
		"HTTP/1.0":          "HTTP/1.0 101 OK\r\n" + fields,
		"interim responses": "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + switching + fields,
		"list of tokens":    switching + "Upgrade: WebSocket\r\nConnection: keep-alive, upgrade\r\nSec-WebSocket-Accept: KEY\r\n",
		"repeated field":    switching + "Connection: keep-alive\r\n" + fields,
		"folded field":      switching + "Upgrade:\r\n websocket\r\nConnection: a,\r\n\tUpgrade\r\nSec-WebSocket-Accept: KEY\r\n",
		"spelling":          switching + "UPGRADE:websocket\nconnection : Upgrade \t\nsec-websocket-accept:  KEY \n",
		"empty fields":      switching + fields + "Sec-WebSocket-Protocol:\r\nSec-WebSocket-Extensions: \r\n",
		"malformed fields":  switching + "no colon\r\nA b: \x01\r\n" + fields,
		"fields of a body":  switching + fields + "Content-Length: 3\r\nTransfer-Encoding: identity\r\n",
		"long field":        switching + fields + "Set-Cookie: " + strings.Repeat("x", 100<<10) + "\r\n",
	} {
		conn, err := upgradeWith(t, response+"\r\n")
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if rest, _ := io.ReadAll(conn.Reader); string(rest) != "frames" {
			t.Errorf("%s: read %q after the response", name, rest)
		}
	}
}

func TestInvalidResponsesNameTheirFault(t *testing.T) {
	for want, response := range map[string]string{
		"status: 403":          "HTTP/1.1 403 Forbidden\r\n",
		"not HTTP":             "SSH-2.0\r\n",
		"header Upgrade":       switching + strings.Replace(fields, "websocket", "h2c", 1),
		"header Connection":    switching + strings.Replace(fields, ": Upgrade", ": close", 1),
		"Sec-WebSocket-Accept": switching + strings.Replace(fields, "KEY", "other", 1),
		"extension":            switching + fields + "Sec-WebSocket-Extensions: permessage-deflate\r\n",
		"subprotocol":          switching + fields + "Sec-WebSocket-Protocol: other\r\n",
		"256 KiB":              strings.Repeat("HTTP/1.1 100 Continue\r\n\r\n", maxResponse/20),
	} {
		if _, err := upgradeWith(t, response+"\r\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestDialOverTLSAndCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/silent" {
			cancel()
			<-r.Context().Done()
		} else if conn, _, _, err := (ws.HTTPUpgrader{Protocol: func(string) bool { return true }}).Upgrade(r, w); err == nil {
			conn.Close()
		}
	}))
	defer server.Close()
	u := &url.URL{Scheme: "wss", Host: server.Listener.Addr().String()}
	options := Options{Protocol: "chat", TLS: server.Client().Transport.(*http.Transport).TLSClientConfig}
	conn, err := Dial(ctx, u, options)
	if err != nil || conn.Protocol != "chat" {
		t.Fatalf("got %+v and %v", conn, err)
	}
	conn.Close()
	u.Path = "/silent"
	if _, err := Dial(ctx, u, options); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v after the cancellation", err)
	}
}

func FuzzReadResponse(f *testing.F) {
	f.Add(switching + fields + "\r\n")
	f.Fuzz(func(t *testing.T, response string) {
		if _, err := readResponse(bufio.NewReader(strings.NewReader(response))); err == nil && !strings.Contains(response, "101") {
			t.Errorf("accepted %q", response)
		}
	})
}

func TestDialNeverOffersHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	config := server.Client().Transport.(*http.Transport).TLSClientConfig
	config.NextProtos = []string{"h2", "http/1.1"}
	_, err := Dial(t.Context(), &url.URL{Scheme: "wss", Host: server.Listener.Addr().String()}, Options{TLS: config})
	if !errors.Is(err, StatusError(http.StatusNotFound)) {
		t.Errorf("got %v, want the server's response", err)
	}
}

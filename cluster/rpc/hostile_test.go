package rpc

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

// rawConn opens a connection that bypasses the client's own checks.
func (f *fixture) rawConn(kind nodeport.Kind) *clientConn {
	conn := f.client.connect(func(context.Context) (net.Conn, error) { return f.connect(kind), nil })
	expectError(f.t, conn.waitReady(f.t.Context()))
	return conn
}

func (c *clientConn) post(m Raw, length int64, body io.Reader) error {
	req, _ := http.NewRequestWithContext(c.ctx, http.MethodPost, "http://node/"+m.Name, body)
	req.ContentLength = length
	resp, err := c.http.RoundTrip(req)
	if err != nil {
		return err
	}
	return readResponse(resp, new([]byte))
}

func stalledBody() io.Reader {
	r, _ := io.Pipe()
	return r
}

func TestJoinConnectionsAreRestricted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		expectError(t, f.call(join, make([]byte, maxJoinBody)))
		expectError(t, f.call(Raw{Name: echo.Name, Join: true}, nil), ErrUnauthenticated)
		expectError(t, f.call(Raw{Name: "missing", Join: true}, nil), ErrUnauthenticated)
		f.expectCount("connections", &f.open, 0)

		conn := f.rawConn(nodeport.Join)
		expectError(t, conn.post(join, maxJoinBody+1, stalledBody()), ErrTooLarge)
		if n := conn.http.Available(); n > maxJoinCalls {
			t.Errorf("the server allows %d concurrent calls", n)
		}
	})
}

func TestAbsurdLengthsCostNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newFixture(t).rawConn(nodeport.Control)
		for _, length := range []int64{MaxBody + 1, 1 << 60} {
			expectError(t, conn.post(echo, length, stalledBody()), ErrTooLarge)
			expectError(t, readResponse(&http.Response{ContentLength: length, Body: io.NopCloser(stalledBody())}, nil), ErrUnknown)
		}
		expectError(t, conn.post(echo, -1, strings.NewReader("undeclared")), ErrNotSent)
	})
}

func TestBodiesOfAConnectionHaveABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newFixture(t).rawConn(nodeport.Control)
		for range connBudget / MaxBody {
			go conn.post(echo, MaxBody, stalledBody())
		}
		synctest.Wait()
		expectError(t, conn.post(echo, 1, strings.NewReader("x")), ErrNotSent)
		time.Sleep(transferTimeout + time.Second)
		expectError(t, conn.post(echo, 1, strings.NewReader("x")))
	})
}

func TestUnfinishedRequestReachesNoHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		never := Raw{Name: "never"}
		conn := newFixture(t, never.Handler(func(context.Context, nodeport.Peer, []byte) ([]byte, error) {
			t.Error("the handler ran")
			return nil, nil
		})).rawConn(nodeport.Control)
		for _, length := range []int64{0, 100} {
			expectError(t, conn.post(never, length, stalledBody()), ErrNotSent)
		}
		withdrawn := &requestBody{data: strings.NewReader("")}
		withdrawn.tryCancel()
		expectError(t, conn.post(never, 0, withdrawn), ErrNotSent)
		go conn.post(never, 0, stalledBody())
		synctest.Wait()
		conn.close(nil)
		synctest.Wait()
	})
}

// preface starts an HTTP/2 connection with empty settings.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

func TestBrokenClientsAreClosed(t *testing.T) {
	for name, sent := range map[string]string{
		"silence":      "",
		"HTTP/1.1":     "POST /echo HTTP/1.1\r\nHost: node\r\n\r\n",
		"half a frame": preface + "\x00\x00",
		"huge frame":   preface + "\xff\xff\xff\x01\x00\x00\x00\x00\x01",
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			conn := f.connect(nodeport.Control)
			go io.Copy(io.Discard, conn)
			go io.WriteString(conn, sent)
			time.Sleep(transferTimeout + time.Second)
			f.expectCount(name, &f.open, 0)
		})
	}
}

func TestClientThatNeverReadsIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		conn := f.connect(nodeport.Control)
		_, _ = io.WriteString(conn, preface)
		for range transferTimeout/time.Second + 1 {
			_, _ = io.WriteString(conn, "\x00\x00\x08\x06\x00\x00\x00\x00\x00pingping")
			time.Sleep(time.Second)
		}
		f.expectCount("connections", &f.open, 0)
	})
}

func FuzzCall(f *testing.F) {
	f.Add("/echo", "1s", int64(2), []byte("hi"))
	f.Add("/echo", "-1", int64(-1), []byte("hi"))
	server := NewServer(slog.New(slog.DiscardHandler), echo.Handler(echoBody))
	f.Fuzz(func(t *testing.T, path, timeout string, length int64, body []byte) {
		conn := &serverConn{server, nodeport.Peer{Claims: nodeport.Claims{NodeID: "a"}}, MaxBody, semaphore.NewWeighted(connBudget)}
		req := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body))
		req.URL.Path, req.ContentLength = path, length
		req.Header.Set(timeoutHeader, timeout)
		if got, err := conn.handle(req); err == nil && !bytes.Equal(got, body) {
			t.Errorf("the handler saw %q instead of %q", got, body)
		}
		if !conn.budget.TryAcquire(connBudget) {
			t.Error("the call leaked budget")
		}
	})
}

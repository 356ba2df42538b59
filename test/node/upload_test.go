//go:build e2e

package node

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// uploadSize exceeds every limit of a message.
const uploadSize = 20 << 20

// uploadFixture is one app whose agent and clients use different nodes.
type uploadFixture struct {
	*testing.T
	agent      *harness.Process
	roomURL    string
	serverAddr string
}

// Rule web.4: An upload streams within its window, and an aborted one never looks complete.
func TestUploadsThroughTwoNodesAndAnAgent(t *testing.T) {
	t.Parallel()
	nodes := harness.NewCluster(t, 2, harness.NewDev, "--limit-bytes-per-client", "0")
	nodes.Start()
	for name, test := range map[string]func(uploadFixture){
		"large":          uploadFixture.testLarge,
		"full duplex":    uploadFixture.testFullDuplex,
		"early refusal":  uploadFixture.testEarlyRefusal,
		"aborted":        uploadFixture.testAborted,
		"stalled":        uploadFixture.testStalled,
		"server is down": uploadFixture.testServerIsDown,
		"too large":      uploadFixture.testTooLarge,
		"response":       uploadFixture.testResponse,
	} {
		t.Run(name, func(t *testing.T) { test(startUploadAgent(t, nodes[0], nodes[1])) })
	}
}

func startUploadAgent(t *testing.T, agentNode, clientNode *harness.Node) uploadFixture {
	app, secretFile := harness.NewApp(t.Name()), filepath.Join(t.TempDir(), "app.secret")
	harness.Check(t, os.WriteFile(secretFile, []byte(app.Secret), 0o600))
	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "ann"})
	harness.Check(t, err)
	f := uploadFixture{T: t, roomURL: "http://" + clientNode.Client + "/room/one?token=" + token, serverAddr: harness.NewIP() + ":13000"}
	cmd := exec.Command(harness.Binary(t), "agent", "--app-secret-file", secretFile, "--node", agentNode.Tunnel, "http://"+f.serverAddr)
	f.agent = harness.Start(t, "agent", cmd, nil)
	harness.WaitFor(t, "the agent to attach", func() bool { return len(clientNode.Backends(app)) > 0 })
	return f
}

// serve starts the server. The handler sees none of the agent's probes.
func (f uploadFixture) serve(handler http.HandlerFunc) {
	listener, err := net.Listen("tcp", f.serverAddr)
	harness.Check(f.T, err)
	mux := http.NewServeMux()
	mux.Handle("POST /", handler)
	server := &http.Server{Handler: mux}
	f.Cleanup(func() { server.Close() })
	go server.Serve(listener)
}

func (f uploadFixture) post(body io.Reader, length int64) *http.Request {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	f.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, f.roomURL, body)
	harness.Check(f.T, err)
	req.ContentLength = length
	return req
}

// resultOf returns the response's status, body, trailers and header Upgrade.
func resultOf(req *http.Request) string {
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s %v %s", resp.StatusCode, body, resp.Trailer, resp.Header.Get("Upgrade"))
}

func (f uploadFixture) expect(got, prefix string) {
	f.Helper()
	if !strings.HasPrefix(got, prefix) {
		f.Fatalf("got %q, want %q", got, prefix)
	}
}

func noise(size int64) io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), size) }

func checksumOf(body io.Reader) string {
	sum := crc32.NewIEEE()
	n, err := io.Copy(sum, body)
	return fmt.Sprint(n, sum.Sum32(), err)
}

func respondWithChecksum(w http.ResponseWriter, req *http.Request) {
	sum := checksumOf(req.Body)
	fmt.Fprint(w, sum, " ", req.ContentLength, req.Trailer)
}

func (f uploadFixture) testLarge() {
	f.serve(respondWithChecksum)
	want := "200 " + checksumOf(noise(uploadSize))
	f.expect(resultOf(f.post(noise(uploadSize), uploadSize)), fmt.Sprint(want, " ", uploadSize))
	chunked := f.post(noise(uploadSize), -1)
	chunked.Trailer = http.Header{"Sum": {"1"}}
	f.expect(resultOf(chunked), want+" -1 map[Sum:[1]]")
}

func (f uploadFixture) testFullDuplex() {
	f.serve(func(w http.ResponseWriter, req *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		_, _ = io.Copy(w, req.Body)
	})
	resp, err := http.DefaultTransport.RoundTrip(f.post(noise(uploadSize), uploadSize))
	harness.Check(f.T, err)
	defer resp.Body.Close()
	f.expect(checksumOf(resp.Body), checksumOf(noise(uploadSize)))
}

func (f uploadFixture) testEarlyRefusal() {
	f.serve(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Length: 6\r\n\r\nlog in")
	})
	for range 20 {
		f.expect(resultOf(f.post(noise(uploadSize), uploadSize)), "401 log in")
	}
}

func (f uploadFixture) testAborted() {
	rest, client := io.Pipe()
	results := make(chan error, 1)
	f.serve(func(_ http.ResponseWriter, req *http.Request) {
		client.CloseWithError(errors.New("the user has canceled"))
		_, err := io.Copy(io.Discard, req.Body)
		results <- err
	})
	resultOf(f.post(io.MultiReader(noise(uploadSize), rest), -1))
	if testenv.Receive(f.T, results, "the server still reads") == nil {
		f.Error("the server has read a complete body")
	}
}

func (f uploadFixture) testStalled() {
	stalled := make(chan struct{})
	f.serve(func(w http.ResponseWriter, req *http.Request) {
		if req.ContentLength > uploadSize {
			stalled <- struct{}{}
			<-f.Context().Done()
		}
		respondWithChecksum(w, req)
	})
	for range 4 {
		go resultOf(f.post(noise(1<<29), 1<<29))
		testenv.Receive(f.T, stalled, "the upload has not begun")
	}
	f.expect(resultOf(f.post(noise(uploadSize), uploadSize)), "200 "+checksumOf(noise(uploadSize)))
}

func (f uploadFixture) testServerIsDown() {
	req, result := f.post(noise(uploadSize), uploadSize), make(chan string, 1)
	go func() { result <- resultOf(req) }()
	harness.WaitFor(f.T, "the first attempt", func() bool { return strings.Contains(f.agent.Log(), "an HTTP request has failed") })
	f.serve(respondWithChecksum)
	f.expect(<-result, "200 "+checksumOf(noise(uploadSize)))
}

func (f uploadFixture) testTooLarge() {
	f.serve(respondWithChecksum)
	f.expect(resultOf(f.post(noise(2<<30), 2<<30)), "413")
	harness.WaitFor(f.T, "the agent to name the setting", func() bool { return strings.Contains(f.agent.Log(), "--max-body") })
}

func (f uploadFixture) testResponse() {
	f.serve(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Link", "</a>")
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Set("Trailer", "Sum")
		w.Header().Set("Connection", "Upgrade")
		w.Header().Set("Upgrade", "websocket")
		w.WriteHeader(http.StatusUpgradeRequired)
		fmt.Fprint(w, "text")
		w.Header().Set("Sum", "1")
		w.Header().Set(http.TrailerPrefix+"Late", "2")
	})
	var hints string
	req := f.post(nil, 0)
	trace := &httptrace.ClientTrace{Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
		hints += fmt.Sprint(status, header["Link"])
		return nil
	}}
	f.expect(resultOf(req.WithContext(httptrace.WithClientTrace(req.Context(), trace))), "426 text map[Late:[2] Sum:[1]] websocket")
	f.expect(hints, "103 [</a>]")
}

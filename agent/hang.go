package agent

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	hangCheckInterval = 250 * time.Millisecond
	// probeAfter is how long a server may owe a response before the agent sends it a probe request. It is also how long all its
	// connections may be silent before the agent sends a WebSocket ping.
	probeAfter = 2 * time.Second
	pongWait   = time.Second
	// probeTimeout limits one probe. The rooms move after two failed probes in a row at the earliest.
	probeTimeout = 2 * time.Second
	// maxUploadSilence is how long a slow upload can explain a server's silence. It needs a limit, because the socket of a hung server
	// accepts a slow upload too.
	maxUploadSilence = 30 * time.Second
	// probePath is the path that the agent requests to test whether a server hangs. No server knows it, so its 404 costs little and
	// changes nothing.
	probePath = "/.well-known/trunkline-probe"
	// emptyFrameSize is the size of a server's ping or pong without a payload.
	emptyFrameSize = 2
)

// hangWatch detects a server that accepts connections but does not answer, and reports it as degraded or failed. A slow request or a
// quiet connection only causes a probe request, whose result decides. A server without clients is never probed.
type hangWatch struct {
	probe  func(context.Context) bool // reports whether the server has reacted before the context's end
	report func(sdk.Health)           // gets the result of each failed probe, and of the successful one that ends a series
	limit  hangLimit                  // how long the server keeps its rooms without a reaction
	gaveUp atomic.Bool                // the last report was sdk.Failed

	start      time.Time    // when the watch was created; constant
	heardAt    atomic.Int64 // time since start of the last bytes on an open connection
	dataAt     atomic.Int64 // the same, except for pings and pongs
	downloadAt atomic.Int64 // the same, for response bodies of a known length

	upgradeURL atomic.Pointer[url.URL] // where the server last accepted an upgrade, or nil
	uploads    sync.Map                // set of *upload, which count neither as waiting nor as open

	mu           sync.Mutex                  // guards the fields below
	waiting      int                         // requests and upgrades without a response
	waitingSince time.Time                   // since when the server owes a response, even to a client that has left; or zero
	answers      int                         // the number of answers so far; a change ends a series of probes
	open         map[*watchedReader]struct{} // WebSockets and response bodies, whose silence causes a probe
}

func newHangWatch(probe func(context.Context) bool, report func(sdk.Health)) *hangWatch {
	return &hangWatch{probe: probe, report: report, start: time.Now(), open: map[*watchedReader]struct{}{}}
}

// beginWait counts one more request or upgrade whose response the server owes, and starts timing the server's delay unless it already owes
// one. Call endWait when that wait is over.
func (w *hangWatch) beginWait() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waitingSince.IsZero() {
		w.waitingSince = time.Now()
	}
	w.waiting++
}

func (w *hangWatch) endWait(answered bool) {
	w.mu.Lock()
	w.waiting--
	w.mu.Unlock()
	if answered {
		w.noteAnswer()
	}
}

func (w *hangWatch) noteAnswer() {
	w.limit.reset()
	w.heardAt.Store(int64(time.Since(w.start)))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answers++
	w.waitingSince = time.Time{}
	if w.waiting > 0 {
		w.waitingSince = time.Now()
	}
}

func (w *hangWatch) countAnswers() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.answers
}

func (w *hangWatch) age(at *atomic.Int64) time.Duration {
	return time.Since(w.start) - time.Duration(at.Load())
}

// watchedReader reads a WebSocket or a response's body from the server, and tells the hangWatch when bytes arrive. It counts as an open
// connection until forget is called.
type watchedReader struct {
	io.ReadCloser
	watch      *hangWatch
	conn       *serverConn // nil for a body
	isDownload bool        // the body has a known length
}

func (w *hangWatch) watch(r io.ReadCloser, conn *serverConn) *watchedReader {
	watched := &watchedReader{ReadCloser: r, watch: w, conn: conn}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open[watched] = struct{}{}
	return watched
}

// watchResponse replaces the response's body with a watchedReader, so that its bytes count as signs of the server's life and its silence
// causes a probe. A body of a known length counts as a download.
func (w *hangWatch) watchResponse(response *http.Response) {
	body := w.watch(response.Body, nil)
	body.isDownload = response.ContentLength > 0
	response.Body = body
}

// watchSocket wraps a WebSocket that the server has accepted at u, so that its bytes count as signs of life until it is closed. It also
// keeps u as a URL for later probes. Call it before the first read.
func (w *hangWatch) watchSocket(u *url.URL, conn *serverConn) {
	w.upgradeURL.Store(u)
	watched := w.watch(io.NopCloser(conn.response.Reader), conn)
	conn.reader.Source = bufio.NewReader(watched)
	conn.Conn = watchedConn{conn.Conn, watched}
}

// watchedConn is a WebSocket's connection to the server whose Close also removes it from the hangWatch's open connections.
type watchedConn struct {
	net.Conn
	reader *watchedReader
}

func (c watchedConn) Close() error {
	c.reader.forget()
	return c.Conn.Close()
}

// CloseWrite closes the sending half of the wrapped connection, or the whole connection if it cannot be half closed. The embedded
// net.Conn would hide that method.
func (c watchedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

func (r *watchedReader) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	now := int64(time.Since(r.watch.start))
	if n > 0 {
		r.watch.heardAt.Store(now)
	}
	if n > 0 && r.isDownload {
		r.watch.downloadAt.Store(now)
	}
	if n > emptyFrameSize {
		r.watch.dataAt.Store(now)
	}
	return n, err
}

func (r *watchedReader) forget() {
	r.watch.mu.Lock()
	defer r.watch.mu.Unlock()
	delete(r.watch.open, r)
}

func (r *watchedReader) Close() error {
	r.forget()
	return r.ReadCloser.Close()
}

// run checks the server every hangCheckInterval until ctx ends. It sends one ping when the connections have been quiet for probeAfter. If
// the server may hang, it probes the server until it reacts, and reports its health meanwhile.
func (w *hangWatch) run(ctx context.Context) {
	var pings sync.WaitGroup
	defer pings.Wait()

	for pinged := false; chans.Sleep(ctx, hangCheckInterval); {
		isQuiet := w.age(&w.heardAt) >= probeAfter
		if isQuiet && !pinged {
			pings.Go(w.ping) // the write may block
		}
		pinged = isQuiet

		if w.needsProbe() {
			w.probeUntilAnswer(ctx)
			pinged = false
		}
	}
}

// ping sends a ping on one of the server's WebSockets that has no unanswered ping, if there is one. No client receives the pong.
func (w *hangWatch) ping() {
	var conn *serverConn
	w.mu.Lock()
	for r := range w.open {
		if r.conn != nil && r.conn.unanswered.Load() == 0 {
			conn = r.conn
			break
		}
	}
	w.mu.Unlock()

	if conn != nil {
		_ = conn.writeKeepAlive(message{op: ws.OpPing}) // the reader detects a broken connection
	}
}

func (w *hangWatch) needsProbe() bool {
	for u := range w.uploads.Range {
		if u.(*upload).isOverdue() {
			return true
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	isLate := !w.waitingSince.IsZero() && time.Since(w.waitingSince) >= probeAfter
	isBusy := w.age(&w.downloadAt) < probeAfter // a probe would only queue behind the download, which ends eventually
	isSilent := len(w.open) > 0 && w.age(&w.heardAt) >= probeAfter+pongWait
	return isLate && !isBusy || isSilent
}

// probeUntilAnswer probes the server until it reacts to a probe or answers a client, and then reports it as healthy. After each failed
// probe, it reports the server as failed, so that its rooms move. It reports only degraded in these cases:
//   - It is the first failed probe. The agents of other paused servers then have time to notice their own pauses.
//   - The server still sends messages, and so may only be full.
//   - hangLimit or a slow upload excuses the silence.
func (w *hangWatch) probeUntilAnswer(ctx context.Context) {
	answers := w.countAnswers()
	since := time.Now().Add(-probeAfter)
	for failures := 0; ; failures++ {
		reacted := w.probeOnce(ctx)
		if reacted || w.countAnswers() != answers {
			break
		}

		switch {
		case ctx.Err() != nil:
			return
		case failures == 0 || w.age(&w.dataAt) < 2*probeTimeout || w.limit.allows(since) || w.awaitsUploadSince(since):
			w.conclude(sdk.Degraded)
		default:
			w.conclude(sdk.Failed)
		}
	}

	w.noteAnswer()
	w.conclude(sdk.Healthy)
}

func (w *hangWatch) conclude(health sdk.Health) {
	w.gaveUp.Store(health == sdk.Failed)
	w.report(health)
}

// awaitsUploadSince reports whether the server may be silent only because an upload that began before the silence waits for its client.
// It returns false once the silence has lasted for maxUploadSilence.
func (w *hangWatch) awaitsUploadSince(silence time.Time) bool {
	if time.Since(silence) >= maxUploadSilence {
		return false
	}
	for key := range w.uploads.Range {
		if u := key.(*upload); u.awaitsClient.Load() && !u.began.After(silence) {
			return true
		}
	}
	return false
}

func (w *hangWatch) probeOnce(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return w.probe(ctx)
}

var errReacted = errors.New("the server has reacted")

// reacts reports whether the server answers or drops any of three requests before ctx ends. It first requests probePath, and after half
// of probeTimeout also the server's own URL and an upgrade.
func (s *upstream) reacts(ctx context.Context) bool {
	home, err := roomURL(s.url, "")
	if err != nil {
		return true
	}
	unknown := &url.URL{Scheme: home.Scheme, Host: home.Host, Path: probePath}
	upgrade := http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var requests sync.WaitGroup
	ask := func(u *url.URL, header http.Header) {
		requests.Go(func() {
			_, _ = s.get(ctx, u, header) // serverHealth judges statuses and closed ports
			// Any end of the request before the deadline is a reaction, even an error, and makes the other requests needless.
			if deadline, _ := ctx.Deadline(); time.Now().Before(deadline) {
				cancel(errReacted)
			}
		})
	}

	ask(unknown, http.Header{})
	if chans.Sleep(ctx, probeTimeout/2) {
		// Silence does not prove a hang yet, because many servers ignore unknown paths, or every request that is not an upgrade.
		// The upgrade lacks its key, so it opens no session.
		ask(home, http.Header{})
		ask(cmp.Or(s.hang.upgradeURL.Load(), home), upgrade)
	}
	requests.Wait()
	return errors.Is(context.Cause(ctx), errReacted)
}

// get sends a GET to u without its query, and returns the status. With the query, Socket.IO might open a session.
func (s *upstream) get(ctx context.Context, u *url.URL, header http.Header) (int, error) {
	return s.getWithQuery(ctx, &url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}, header)
}

func (s *upstream) getWithQuery(ctx context.Context, u *url.URL, header http.Header) (int, error) {
	target := new(*u)
	target.Scheme = strings.Replace(u.Scheme, "ws", "http", 1)
	response, err := probeTransport.RoundTrip((&http.Request{Method: http.MethodGet, URL: target, Header: header}).WithContext(ctx))
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return response.StatusCode, nil
}

package request

import (
	"net/http"
	"runtime"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/internal/gateway"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// Files is the http.Handler of a static website that the node serves itself, on the shared host.
type Files interface {
	http.Handler
	// Serves reports whether a request is for the site. It may look for a file.
	Serves(*http.Request) bool
}

// isForFiles reports whether the static site in Deps.Files serves a request, which must be on the shared host. A request for a room
// qualifies only if it has no token, because the node could only refuse such a request.
func (s *Server) isForFiles(r *http.Request, site gateway.Site, forRoom bool) bool {
	if s.deps.Files == nil || site.Route != nil {
		return false
	}
	if forRoom {
		parsed, p := s.deps.Sites.Parse(site, r, gateway.Peer{})
		if p != nil || parsed.Token != "" || parsed.TokenInURL {
			return false
		}
	}
	return s.deps.Files.Serves(r)
}

// download is the writer of a response from Deps.Files. It has no time limit while the client keeps reading. Its handler's goroutine
// owns it.
type download struct {
	http.ResponseWriter
	conn    *Conn // in HTTP/2, other requests share it
	started bool  // Write has been called
}

// serveFile answers a request through Deps.Files. It refuses the request at the limit of its client's address, and delays it by the
// connection's rate limits. The connection closes afterwards if the request has a body, or the node is draining.
func serveFile(c *Conn, w http.ResponseWriter, r *http.Request) {
	s := c.srv
	place, p := c.acquireAddr(s.deps.Addresses.Client(c.source, r.Header["X-Forwarded-For"], r.Header["Forwarded"]))
	if p != nil {
		writeProblem(w, r, p)
		return
	}
	defer place.release()

	c.activity.CompareAndSwap(connActive, connResponding)
	c.requests.Add(1)
	defer c.requests.Add(-1)

	hasBody := r.ContentLength != 0
	if hasBody { // net/http would wait for the body without a time limit
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(entrance.HandshakeTimeout))
	}
	if hasBody || s.deps.Draining() {
		w.Header().Set("Connection", "close")
	}

	if wait := c.requestPace().charge(s, 1, len(r.RequestURI)); wait > 0 {
		chans.Sleep(r.Context(), wait)
	}
	if c.http2 != nil {
		c.http2.out.begin()
	}
	s.deps.Files.ServeHTTP(&download{ResponseWriter: w, conn: c}, r)
}

func (d *download) Write(part []byte) (int, error) {
	if d.started { // the first write does not yield, because a small file costs no more than any other request
		d.awaitTurn()
	}
	d.started = true
	if d.conn.IsHTTP2() { // the connection's write timeout would not detect a single stalled stream
		_ = http.NewResponseController(d.ResponseWriter).SetWriteDeadline(d.conn.writeDeadline())
	}
	return d.ResponseWriter.Write(part)
}

// awaitTurn takes one of Deps.Slots, yields the CPU, and releases the slot again. Fast downloads thus wait outside Go's run queue, where
// they would delay the messages of players.
func (d *download) awaitTurn() {
	slots := d.conn.srv.deps.Slots
	slot := slots.Take()
	runtime.Gosched()
	slots.Release(slot)
}

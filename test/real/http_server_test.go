//go:build e2e

package real

import (
	"cmp"
	"compress/gzip"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// probeServer records each request, and responds as its probe says.
type probeServer struct {
	plainAddr, tlsAddr string
	visits             sync.Map // *visit by the value of visitHeader
}

const visitHeader = "X-Visit"

// visit is one run of a probe.
type visit struct {
	probe
	id      string
	seen    chan observation // has the request before the response begins
	reading chan struct{}    // closed when the client has the first byte of the response's body
}

func startProbeServer(t *testing.T, pemFile string) *probeServer {
	cert, err := tls.LoadX509KeyPair(pemFile, pemFile)
	harness.Check(t, err)
	s := new(probeServer)
	plain, secure := httptest.NewServer(s), httptest.NewUnstartedServer(s)
	t.Cleanup(plain.Close)
	secure.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{"h2", "http/1.1"}}
	secure.StartTLS()
	t.Cleanup(secure.Close)
	s.plainAddr, s.tlsAddr = plain.Listener.Addr().String(), secure.Listener.Addr().String()
	return s
}

func (s *probeServer) newVisit(p probe) *visit {
	v := &visit{probe: p, id: rand.Text(), seen: make(chan observation, 1), reading: make(chan struct{})}
	s.visits.Store(v.id, v)
	return v
}

func (s *probeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	found, ok := s.visits.Load(r.Header.Get(visitHeader))
	if !ok {
		return
	}
	v := found.(*visit)
	seen := observation{"request method": r.Method, "request url": r.RequestURI, "request Host": r.Host}
	seen.addHeaders("request", r.Header)
	delete(seen, "request "+visitHeader)
	if !v.answersEarly {
		body, err := digest(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		seen["request body"], seen["request trailers"] = body, headerText(r.Trailer)
	}
	chans.TrySend(v.seen, seen)

	w.Header().Set("Date", fixedDate)
	w.Header().Set("Content-Type", "text/plain")
	maps.Copy(w.Header(), parseHeader(strings.ReplaceAll(v.responseHeader, "{server}", s.plainAddr)))
	if v.respond != nil {
		v.respond(w, r, v)
		return
	}
	w.WriteHeader(cmp.Or(v.status, http.StatusOK))
	fmt.Fprint(w, "hello")
}

const fixedDate = "Sat, 01 Jan 2000 00:00:00 GMT"

func digest(body io.Reader) (string, error) {
	sum := crc32.NewIEEE()
	size, err := io.Copy(sum, body)
	return fmt.Sprintf("%d bytes, CRC %x", size, sum.Sum32()), err
}

// noise returns the same random bytes each time.
func noise(size int64) io.Reader { return io.LimitReader(mathrand.NewChaCha8([32]byte{}), size) }

// parseHeader takes lines of the form "Name: value".
func parseHeader(lines string) http.Header {
	header := http.Header{}
	for line := range strings.Lines(lines) {
		name, value, _ := strings.Cut(line, ":")
		header.Add(name, strings.TrimSpace(value))
	}
	return header
}

func headerText(header http.Header) string {
	var text strings.Builder
	_ = header.Write(&text) // a Builder does not fail
	return text.String()
}

func serveFile(w http.ResponseWriter, r *http.Request, _ *visit) {
	w.Header().Set("Etag", `"v1"`)
	http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(strings.Repeat("0123456789", 10_000)))
}

func serveDownload(w http.ResponseWriter, _ *http.Request, _ *visit) {
	_, _ = io.Copy(w, noise(largeBody)) // the client notices a failure
}

func serveGzip(w http.ResponseWriter, _ *http.Request, _ *visit) {
	w.Header().Set("Content-Encoding", "gzip")
	packed := gzip.NewWriter(w)
	fmt.Fprint(packed, strings.Repeat("hello", 1000))
	packed.Close()
}

func serveWithout(header string) responder {
	return func(w http.ResponseWriter, _ *http.Request, _ *visit) {
		w.Header()[header] = nil
		fmt.Fprint(w, "<html>")
	}
}

func serveHints(w http.ResponseWriter, _ *http.Request, _ *visit) {
	final := w.Header().Clone()
	for _, link := range []string{"</a.css>; rel=preload", "</b.js>; rel=preload"} {
		clear(w.Header())
		w.Header().Set("Link", link)
		w.WriteHeader(http.StatusEarlyHints)
	}
	clear(w.Header())
	maps.Copy(w.Header(), final)
	fmt.Fprint(w, "hello")
}

// serveStream ends only after the client has its first event, so it hangs behind a proxy that waits for the end.
func serveStream(w http.ResponseWriter, r *http.Request, v *visit) {
	fmt.Fprint(w, "data: first\n\n")
	w.(http.Flusher).Flush()
	chans.Wait(r.Context(), v.reading)
}

func serveAborted(w http.ResponseWriter, r *http.Request, v *visit) {
	serveStream(w, r, v)
	panic(http.ErrAbortHandler)
}

func serveAbortedDownload(w http.ResponseWriter, r *http.Request, v *visit) {
	w.Header().Set("Content-Length", "1000000")
	_, _ = io.Copy(w, noise(100_000)) // more than a proxy buffers
	serveAborted(w, r, v)
}

func serveTrailer(body, name string) responder {
	return func(w http.ResponseWriter, _ *http.Request, _ *visit) {
		fmt.Fprint(w, body)
		w.(http.Flusher).Flush()
		w.Header()[name] = []string{"1", "2"}
	}
}

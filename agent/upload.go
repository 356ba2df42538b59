package agent

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// maxSocketBuffers is more bytes than a connection's socket buffers hold by default. Once the transport has taken more of an upload than
// that, the server must be reading it.
const maxSocketBuffers = 8 << 20

// upload wraps a streamed request body for the transport. It keeps when the transport last read a part, and whether a read is waiting for
// the client, so that the hangWatch can tell a slow client from a server that hangs.
type upload struct {
	body   io.ReadCloser // from the client
	watch  *hangWatch    // of the server that the last attempt has used; nil before setWatch
	passed int64         // bytes that the transport has read
	began  time.Time     // when the request arrived
	unbind func() bool   // detaches the body from its connection; nil until there is one

	awaitsClient atomic.Bool  // Read is waiting for the body
	readAt       atomic.Int64 // time since the watch's start at which the transport last got a part
}

// isUpload reports whether a request has a body that is not in memory.
func isUpload(req *http.Request) bool { return req.ContentLength != 0 && req.GetBody == nil }

// roundTrip sends req with the upload as its body, and returns the response. It registers the upload with the hang watch, and tells the
// watch when the response and its bytes arrive. It can be called again after a failed dial. Call u.end afterwards.
func (u *upload) roundTrip(transport *http.Transport, req *http.Request) (*http.Response, error) {
	req = req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{GotConn: u.bind}))
	req.Body = u
	if len(req.Trailer) > 0 {
		req.ContentLength = -1 // unlike HTTP/2, HTTP/1.1 has trailers only after chunks
		req.TransferEncoding = []string{"chunked"}
	}

	u.readAt.Store(int64(time.Since(u.watch.start)))
	u.watch.uploads.Store(u, nil)
	response, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}

	u.watch.noteAnswer()
	body := u.watch.watch(response.Body, nil)
	body.forget() // the response may be silent because the client is, so isOverdue decides
	response.Body = body
	return response, nil
}

// bind arranges that the upload's body is closed when its connection to the server ends. That interrupts Read, which is needed because
// the transport reports no failure until Read has returned.
func (u *upload) bind(info httptrace.GotConnInfo) {
	u.unbind = context.AfterFunc(httpConnOf(info.Conn).ctx, func() { u.body.Close() })
}

// setWatch sets the hang watch for the next roundTrip, and removes the upload from the previous watch. The watch changes if a room's
// process has restarted since a failed dial.
func (u *upload) setWatch(watch *hangWatch) {
	if u.watch == watch {
		return
	}
	if u.watch != nil {
		u.watch.uploads.Delete(u)
	}
	u.watch = watch
}

func (u *upload) end() {
	if u.watch != nil {
		u.watch.uploads.Delete(u)
	}
	if u.unbind != nil {
		u.unbind()
	}
}

func (u *upload) Read(p []byte) (int, error) {
	u.awaitsClient.Store(true)
	defer u.awaitsClient.Store(false)
	n, err := u.body.Read(p)

	now := int64(time.Since(u.watch.start))
	u.readAt.Store(now)
	u.passed += int64(n)
	if u.passed > maxSocketBuffers { // so the server must be reading
		u.watch.dataAt.Store(now)
	}
	return n, err
}

// WriteTo writes the upload's body to w in batches of bodyBatchSize. The transport calls it for a chunked body.
func (u *upload) WriteTo(w io.Writer) (int64, error) { return copyBody(w, u) }

// Close does nothing, so that the body stays open for the next attempt. The SDK closes the body when its request ends.
func (u *upload) Close() error { return nil }

// isOverdue reports whether the upload is not waiting for its client, and the server has neither taken more of it nor sent anything for
// probeAfter.
func (u *upload) isOverdue() bool {
	w := u.watch
	return !u.awaitsClient.Load() && min(w.age(&u.readAt), w.age(&w.heardAt)) >= probeAfter
}

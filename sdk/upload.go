package sdk

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk/internal/httpconv"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	errReadInRoom    = errors.New("sdk: reading a streamed request body would block the room; read it in a handler of sdk.Detach")
	errInvalidPart   = errors.New("a message is neither a part nor the end of the body")
	errWrongLength   = errors.New("the body differs from its Content-Length")
	errWindowIgnored = errors.New("the node has ignored the body's flow control")
)

// upload is the streamed body of an HTTP request to a room (wire.RequestStreamed). The tunnel's reader adds the arriving parts to its
// buffer, a handler of Detach reads them, and the upload acknowledges what was read so that the node sends more.
type upload struct {
	exchange *exchange
	length   int64         // from Content-Length, or -1
	trailer  http.Header   // the request's Trailer, which only Read changes
	detached atomic.Bool   // the request has left the room's worker
	changed  chan struct{} // wakes Read

	mu       sync.Mutex // guards the fields below; taken after room.mu
	buffer   uploadBuffer
	acks     uploadAcks
	received int64       // the size of the body so far
	read     int64       // how much of that Read has returned
	complete bool        // wire.BodyEnd has arrived
	trailers http.Header // from wire.BodyEnd, until Read reaches the end
	deadline time.Time   // from http.ResponseController, or zero
	err      error       // why nothing more can be read
}

func newUpload(x *exchange, headers wire.Headers) *upload {
	u := &upload{exchange: x, length: -1, trailer: http.Header{}, changed: make(chan struct{}, 1)}
	if length, err := strconv.ParseUint(string(headers.Get("Content-Length")), 10, 63); err == nil {
		u.length = int64(length)
	}
	budget := &x.att.b.uploads
	u.buffer.memory = &budget.memory
	budget.open.Store(u, nil)
	return u
}

// attachTo makes the upload the body of req, and sets req's length, transfer encoding and announced trailers as a server of net/http
// would. It does nothing if the Content-Length is 0.
func (u *upload) attachTo(req *http.Request) {
	if u.length == 0 {
		return
	}
	if u.length < 0 {
		req.TransferEncoding = []string{"chunked"}
	}
	for _, name := range httpconv.AnnouncedTrailers(req.Header) {
		u.trailer[name] = nil
	}
	delete(req.Header, "Trailer")
	req.Body = u
	req.ContentLength = u.length
	req.Trailer = u.trailer
}

// receive adds the node's next part of a streamed request body to the buffer, sends any Ack that is due, and wakes the handler that reads
// the body. An invalid part ends the request. If the backend's uploads now use too much memory, it ends the longest unread ones. It never
// waits for the handler.
func (u *upload) receive(message []byte) {
	x := u.exchange
	if err := u.add(message); err != nil {
		x.att.b.warnings.Warn("ending a request with an invalid body", "err", err)
		x.end(wire.CodeInternal)
	}
	u.acknowledge() // empty parts need no reader
	chans.Wake(u.changed)
	x.att.b.uploads.enforce()
}

func (u *upload) add(message []byte) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.err != nil:
		// Nothing more can be read from the body, so drop the part. It is no fault of the node's.
		return nil
	case u.complete, len(message) == 0, message[0] > wire.BodyEnd:
		return errInvalidPart
	case message[0] == wire.BodyEnd:
		return u.addEnd(message[1:])
	}

	part := message[1:]
	switch received := u.received + int64(len(part)); {
	case u.length >= 0 && received > u.length:
		return errWrongLength
	case received-u.read > wire.MaxWindow+wire.RequestWindow:
		return errWindowIgnored
	}

	u.buffer.write(part)
	u.received += int64(len(part))
	u.acks.add(len(message), u.received)
	return nil
}

func (u *upload) addEnd(trailers wire.Headers) error {
	if !trailers.Valid() {
		return errInvalidPart
	}
	if u.received < u.length {
		return errWrongLength
	}
	u.trailers, _ = httpconv.ParseHeaders(trailers)
	u.complete = true
	return nil
}

// Read copies as much of the buffered request body into p as fits, and acknowledges it to the node when an Ack is due. If nothing is
// buffered, it waits for data, the body's end or the read deadline. It fails outside a handler of Detach, where it would block the room.
func (u *upload) Read(p []byte) (int, error) {
	if !u.detached.Load() {
		return 0, errReadInRoom
	}
	for {
		n, deadline, err := u.tryRead(p)
		if n > 0 {
			queued := u.acknowledge()
			if queued {
				u.exchange.att.flushOutput(true) // parallel uploads share a write
			}
		}
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		select {
		case <-u.changed:
		case <-expiryOf(deadline):
		}
	}
}

func (u *upload) tryRead(p []byte) (n int, deadline time.Time, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.err != nil:
		return 0, deadline, u.err
	case u.complete && u.read == u.received:
		maps.Copy(u.trailer, u.trailers)
		u.trailers = nil
		return 0, deadline, io.EOF
	case hasExpired(u.deadline):
		return 0, deadline, os.ErrDeadlineExceeded
	}

	ready := int(u.received - u.read)
	if !u.complete && u.received == u.length {
		ready-- // hold back the last byte until the body is complete, because a server would take it for the end
	}
	n = min(len(p), ready)
	u.buffer.read(p[:n])
	u.read += int64(n)
	return n, u.deadline, nil
}

// acknowledge queues an Ack for the parts of the request body that the handler has read, if one is due, and reports whether it did. It
// holds the lock so that no Ack follows the upload's failure, after which another session may have the channel's number.
func (u *upload) acknowledge() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	seq := u.acks.takeDue(u.read)
	if seq == 0 || u.err != nil {
		return false
	}
	u.exchange.up.Ack(u.exchange.channel, seq)
	return true
}

// wasRead reports whether the handler has read at least one byte of the streamed request body. It reports false if u is nil.
func (u *upload) wasRead() bool {
	if u == nil {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.read > 0
}

func (u *upload) setDeadline(deadline time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.deadline = deadline
	chans.Wake(u.changed)
}

// Close drops the rest of the request body, and makes waiting and later calls of Read fail. The response continues.
func (u *upload) Close() error {
	u.fail(http.ErrBodyReadAfterClose)
	return nil
}

func (u *upload) fail(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.err = cmp.Or(u.err, err)
	u.buffer.discard()
	u.exchange.att.b.uploads.open.Delete(u)
	chans.Wake(u.changed)
}

// uploadAcks decides when the node gets an Ack for an upload. It plans one for each quarter of wire.RequestWindow that arrives, which is
// due when the handler has read the body up to there.
type uploadAcks struct {
	seq     uint64 // of the last message
	cost    int    // of the messages after the last planned Ack
	planned []plannedAck
}

type plannedAck struct {
	seq uint64
	end int64 // the body's length up to and including that message
}

func (a *uploadAcks) add(messageSize int, end int64) {
	a.seq++
	a.cost += messageSize + wire.RequestMessageCost
	if a.cost >= wire.RequestWindow/4 {
		a.planned = append(a.planned, plannedAck{a.seq, end})
		a.cost = 0
	}
}

// takeDue removes the planned acknowledgements that are due once the handler has read the given number of bytes of the body. It returns
// the message number of the last one, or 0 if none is due.
func (a *uploadAcks) takeDue(read int64) (seq uint64) {
	for len(a.planned) > 0 && a.planned[0].end <= read {
		seq = a.planned[0].seq
		a.planned = slices.Delete(a.planned, 0, 1)
	}
	return seq
}

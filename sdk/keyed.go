package sdk

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/sdk/internal/httpconv"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file stores the response to a request with an Idempotency-Key, and replays it for a duplicate. docs/internals/design/store.md
// defines the hashes and limits, which the JavaScript SDK shares.

var tooManyKeys = fmt.Sprintf("the room has %d idempotency keys of servers from the last week, and takes no new one until the oldest expires; "+
	"spread keyed requests over more rooms, or omit the key where a repeat does no harm", commit.MaxServerKeys)

func (q *request) hasKey() bool {
	return q.room.stored != nil && !q.readOnly && len(q.head.Headers.Get("Idempotency-Key")) > 0
}

// keyEntry returns a store entry with the current time and the hashes of a request's caller, Idempotency-Key and content, by which the room
// recognizes a duplicate. keyed is false if the request has no key or only reads, or if the room has no store.
func (q *request) keyEntry() (entry store.Request, keyed bool) {
	if !q.hasKey() {
		return entry, false
	}

	kind := "user"
	if q.has(wire.RequestServer) {
		kind = "server"
	}
	var authorization, cookie, addr []byte
	if q.has(wire.RequestAnonymous) {
		// Anonymous callers have no user ID, so their credentials, or else their address, tell them apart in the budget for keys. The
		// credentials also enter the fingerprint, so that a caller with other credentials cannot replay the response.
		authorization = joinValues(q.head.Headers, "Authorization")
		cookie = joinValues(q.head.Headers, "Cookie")
		if len(authorization)+len(cookie) == 0 {
			addr = q.join.Addr
		}
	}

	caller := commit.ServerCaller
	if !q.has(wire.RequestServer) {
		hash := hashFields([]byte(kind), []byte(q.user), authorization, cookie, addr)
		caller = [8]byte(hash[:])
	}
	return store.Request{
		Caller:      caller,
		Time:        uint32(time.Now().Unix()),
		Key:         hashFields([]byte(kind), []byte(q.user), q.head.Headers.Get("Idempotency-Key")),
		Fingerprint: hashFields(q.head.Method, q.head.Target, q.body, authorization, cookie),
	}, true
}

func joinValues(headers wire.Headers, name string) []byte {
	var values [][]byte
	for n, value := range headers.All() {
		if bytes.EqualFold(n, []byte(name)) {
			values = append(values, value)
		}
	}
	return bytes.Join(values, []byte("\n"))
}

func hashFields(fields ...[]byte) [16]byte {
	h := sha256.New()
	for _, field := range fields {
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(field))))
		h.Write(field)
	}
	return [16]byte(h.Sum(nil))
}

// keep returns entry with the response's status added, and the whole response if that is complete and at most commit.MaxKeptResponse
// bytes. If a detached handler has not chosen the status yet, the entry has 202.
func (w *responseWriter) keep(entry store.Request) store.Request {
	entry.Status = uint16(cmp.Or(w.status, http.StatusAccepted))
	if size := 2 + len(w.lines) + len(w.body); w.completed && !w.broken && size <= commit.MaxKeptResponse {
		entry.Response = slices.Concat(binary.BigEndian.AppendUint16(nil, uint16(len(w.lines))), []byte(w.lines), w.body)
	}
	return entry
}

// replay answers a request whose Idempotency-Key the room has seen with the stored response, or only its status if no more was kept, marked
// as Idempotent-Replayed. If the key was used for a different request, it answers 422.
func (w *responseWriter) replay(earlier *store.Request, fingerprint [16]byte) {
	if earlier.Fingerprint != fingerprint {
		w.fail(http.StatusUnprocessableEntity, "this Idempotency-Key was used for a different request; choose a new key")
		return
	}
	lines, body := earlier.Parts()
	w.header, _ = httpconv.ParseHeaders(lines)
	w.header.Set("Idempotent-Replayed", "true")
	w.WriteHeader(int(earlier.Status))
	w.sniffs = false
	_, _ = w.Write(body) // the same body was accepted before
	w.complete()
}

func meansTryLater(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}

// remember adds the request's key and response to the next commit. It skips a request whose status is 429 or 503 and that has not
// changed the room, because repeating that request does no harm.
func (q *request) remember(entry store.Request) {
	st := q.room.stored
	if meansTryLater(q.response.status) {
		unchanged := st.IsUnchangedSince(q.before)
		if unchanged {
			return
		}
	}
	st.AddKey(q.response.keep(entry))
}

// forgetKey makes the next commit drop the key of a detached request, unless the room has changed since the request began.
func (q *request) forgetKey() {
	entry, keyed := q.keyEntry()
	if !keyed {
		return
	}
	st := q.room.stored
	_ = q.room.Do(func() { // a room that has left keeps the key
		unchanged := st.IsUnchangedSince(q.before)
		if unchanged {
			st.RemoveKey(entry.Key)
		}
	})
}

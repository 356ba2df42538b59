package sdk

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"net/http"
	"slices"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file handles requests with an Idempotency-Key. docs/internals/design/store.md defines the hashes and limits, which the
// JavaScript SDK shares.

const (
	maxKeys          = 4096
	maxKeptResponse  = 16 << 10
	maxKeptResponses = 256 << 10
)

// keyEntry returns the request's key and fingerprint, if the room must remember them.
func (q *request) keyEntry() (entry store.Request, keyed bool) {
	if q.room.stored == nil || q.readOnly {
		return entry, false
	}
	key := q.head.Headers.Get("Idempotency-Key")
	if len(key) == 0 {
		return entry, false
	}
	kind := "user"
	if q.has(wire.RequestServer) {
		kind = "server"
	}
	var authorization, cookie []byte
	if q.has(wire.RequestAnonymous) {
		authorization, cookie = joinValues(q.head.Headers, "Authorization"), joinValues(q.head.Headers, "Cookie")
	}
	return store.Request{
		Key:         hashFields([]byte(kind), []byte(q.user), key),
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

// keep adds the response to a request's entry. If a detached handler has yet to choose the status, a duplicate gets 202.
func (w *responseWriter) keep(entry store.Request) store.Request {
	entry.Status = uint16(cmp.Or(w.status, http.StatusAccepted))
	if size := 2 + len(w.lines) + len(w.body); w.completed && !w.broken && size <= maxKeptResponse {
		entry.Response = slices.Concat(binary.BigEndian.AppendUint16(nil, uint16(len(w.lines))), []byte(w.lines), w.body)
	}
	return entry
}

// replay answers a request whose key the room has seen.
func (w *responseWriter) replay(earlier *store.Request, fingerprint [16]byte) {
	if earlier.Fingerprint != fingerprint {
		w.fail(http.StatusUnprocessableEntity, "this Idempotency-Key was used for a different request; choose a new key")
		return
	}
	lines, body := earlier.Parts()
	w.header, _ = parseHeaders(lines)
	w.header.Set("Idempotent-Replayed", "true")
	w.WriteHeader(int(earlier.Status))
	w.sniffs = false
	_, _ = w.Write(body) // the same body was accepted before
	w.complete()
}

// findKey returns the entry of a key, committed or not, or nil.
func (st *storedRoom) findKey(key [16]byte) *store.Request {
	for _, list := range [][]store.Request{st.newKeys, st.committed.Requests} {
		for i := range list {
			if list[i].Key == key {
				return &list[i]
			}
		}
	}
	return nil
}

func (st *storedRoom) addKey(entry store.Request) {
	st.newKeys, st.differs = append(st.newKeys, entry), true
}

// keysToCommit returns the last keys, with the responses of the newest ones.
func (st *storedRoom) keysToCommit() []store.Request {
	if len(st.newKeys) == 0 {
		return st.committed.Requests
	}
	list := slices.Concat(st.committed.Requests, st.newKeys)
	list = list[max(0, len(list)-maxKeys):]
	for i, size := len(list)-1, 0; i >= 0; i-- {
		if size += len(list[i].Response); size > maxKeptResponses {
			list[i].Response = nil
		}
	}
	return list
}

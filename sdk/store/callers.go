package store

import (
	"encoding/binary"
	"slices"

	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// This file encodes and decodes the Caller and Time of a room's stored requests. They form a table, which is stored as the response of an
// extra request at the start of the list. An SDK of version 0.3.0 takes that for the oldest request, and so drops it before any request
// that it describes.

// callerRowSize is the encoded size of one request's Caller and Time.
const callerRowSize = 8 + 4

// callersKey is the made-up key, "table of callers", of the pseudo-request whose response holds the Caller and Time of all stored requests.
var callersKey = [16]byte([]byte("table of callers"))

func hasCallers(requests []Request) bool {
	return slices.ContainsFunc(requests, func(r Request) bool { return r.Caller != [8]byte{} })
}

// callersSize returns the size in bytes of the table of callers for the given number of requests. The table is stored as a response, so it
// has two bytes for the length of its empty headers, and then one row per request.
func callersSize(requests int) int { return 2 + requests*callerRowSize }

func callersEntry(requests []Request) *Request {
	table := make([]byte, 2, callersSize(len(requests)))
	for i := range requests {
		table = binary.BigEndian.AppendUint32(append(table, requests[i].Caller[:]...), requests[i].Time)
	}
	return &Request{Key: callersKey, Status: 200, Response: table}
}

// cutCallers removes the leading pseudo-request from a decoded list of requests, and sets the Caller and Time of the others from the table
// in its response. A list without that pseudo-request is returned unchanged.
func cutCallers(list []Request) []Request {
	if len(list) == 0 || list[0].Key != callersKey {
		return list
	}
	_, body := list[0].Parts()
	table := unpack.Reader{Rest: body}
	requests := list[1:]
	for i := range min(len(requests), len(body)/callerRowSize) {
		requests[i].Caller = [8]byte(table.Fixed(8))
		requests[i].Time = table.U32()
	}
	return requests
}

package store

import (
	"encoding/binary"
	"slices"

	"github.com/trunkline-edge/trunkline/wire/unpack"
)

// This file encodes Request.Caller and Request.Time. They form a table, which is the response of an extra request at the start of
// the list. An SDK of version 0.3.0 takes that for the oldest key, and so drops it before any request that it describes.

// callerRowSize is the encoded size of one request's Caller and Time.
const callerRowSize = 8 + 4

// callersKey is the key of the extra request.
var callersKey = [16]byte([]byte("table of callers"))

func hasCallers(requests []Request) bool {
	return slices.ContainsFunc(requests, func(r Request) bool { return r.Caller != [8]byte{} })
}

// callersSize returns the size of the extra request's response: two bytes for the length of its empty headers, and the table.
func callersSize(requests int) int { return 2 + requests*callerRowSize }

func callersEntry(requests []Request) *Request {
	table := make([]byte, 2, callersSize(len(requests)))
	for i := range requests {
		table = binary.BigEndian.AppendUint32(append(table, requests[i].Caller[:]...), requests[i].Time)
	}
	return &Request{Key: callersKey, Status: 200, Response: table}
}

// cutCallers removes the table from a decoded list, and fills in the requests that it describes.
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

package wire

import "github.com/trunkline-edge/trunkline/wire/unpack"

// This file encodes a fetch, which is a request from one room to another. See "Fetches" in the package comment.

const (
	// MaxFetchBody is the size limit of the body of a fetch's request, and of its response.
	MaxFetchBody = 1 << 20
	// MaxFetchHead is the size limit of the method, target and headers of a FetchRequest together.
	MaxFetchHead = 16 << 10
	// MaxFetchMessage is the size limit of an encoded FetchRequest, and of a ResponseHead with its body.
	MaxFetchMessage = MaxHead + MaxFetchBody
)

// The values of Index in a Fetch frame, which say whether the frame begins a message, continues it, or aborts the fetch.
const (
	FetchBegin = iota // the payload begins a message of Size bytes
	FetchMore         // the payload continues the message
	FetchAbort        // the sender gives the fetch up; a node's payload is the reason
)

// FetchRequest is the HTTP request that a room sends to another room through its tunnel. It has no flags, which only the node may set.
type FetchRequest struct {
	Room    string // the name or ID of a room of the same app
	Method  []byte
	Target  []byte // as in RequestHead
	Headers Headers
	Body    []byte
}

// Check validates a fetch. It returns ErrRoomName for an invalid target room, ErrTooBig above a size limit, and ErrField for invalid HTTP.
func (q *FetchRequest) Check() error {
	if err := checkRoomName(q.Room); err != nil {
		return err
	}
	if len(q.Method)+len(q.Target)+len(q.Headers) > MaxFetchHead || len(q.Body) > MaxFetchBody {
		return ErrTooBig
	}
	head := RequestHead{Method: q.Method, Target: q.Target, Headers: q.Headers}
	return head.Check()
}

// Append appends a fetch's request to dst: the target room's name, the method, target and headers, and the body. It panics if Check fails.
func (q *FetchRequest) Append(dst []byte) []byte {
	must(q.Check())
	dst = appendName(dst, q.Room)
	dst = appendField(appendField(appendField(dst, q.Method), q.Target), q.Headers)
	return append(dst, q.Body...)
}

// Decode parses and validates the HTTP request that a backend has sent in Fetch frames. The slices alias p.
func (q *FetchRequest) Decode(p []byte) error {
	r := unpack.Reader{Rest: p}
	*q = FetchRequest{Room: string(r.Field8()), Method: r.Field16(), Target: r.Field16(), Headers: r.Field16()}
	q.Body = r.Rest
	if r.Failed {
		return ErrShort
	}
	return q.Check()
}

package http1

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strconv"
)

// maxChunkLine limits the line that has a chunk's size and extensions.
const maxChunkLine = 1 << 10

type bodyState uint8

const (
	inData bodyState = iota
	atDataEnd
	atChunkSize
	inTrailers
	atEnd
)

// Body decodes the body of a request.
type Body struct {
	state   bodyState
	chunked bool
	left    int64 // bytes of the current chunk, or of the whole body
	space   int64 // bytes that further chunks may have
	limit   int
	extra   int // bytes of extensions and trailers
}

// NewBody returns a decoder for a body with the given Framing.Length, or a Problem if that exceeds limit.
func NewBody(length int64, limit int) (Body, *Problem) {
	switch {
	case length == Chunked:
		return Body{state: atChunkSize, chunked: true, space: int64(limit), limit: limit}, nil
	case length > int64(limit):
		return Body{}, tooLarge(limit)
	case length > 0:
		return Body{left: length}, nil
	}
	return Body{state: atEnd}, nil
}

func tooLarge(limit int) *Problem {
	message := fmt.Sprintf("The request body exceeds the limit of %d bytes (--max-message).", limit)
	return &Problem{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: message}
}

// Done reports whether the body has ended.
func (b *Body) Done() bool { return b.state == atEnd }

// Next consumes n bytes at the start of src, and returns the part of them that is content. If n is 0, it needs more input.
func (b *Body) Next(src []byte) (content []byte, n int, p *Problem) {
	if b.state == inData {
		n = int(min(b.left, int64(len(src))))
		if b.left -= int64(n); b.left == 0 && b.chunked {
			b.state = atDataEnd
		} else if b.left == 0 {
			b.state = atEnd
		}
		return src[:n], n, nil
	}
	limit := maxChunkLine
	if b.state == inTrailers {
		limit = MaxHead
	}
	n = bytes.IndexByte(src[:min(len(src), limit)], '\n') + 1
	if n == 0 && len(src) < limit {
		return nil, 0, nil
	}
	line, ok := bytes.CutSuffix(src[:n], []byte("\r\n"))
	if !ok || slices.ContainsFunc(line, isControl) {
		return nil, 0, badChunks
	}
	if p = b.takeLine(line); p == nil && b.extra > MaxHead {
		p = &Problem{Status: http.StatusRequestHeaderFieldsTooLarge, Code: "bad_request", Message: "The trailers or chunk extensions are too large."}
	}
	return nil, n, p
}

var badChunks = BadRequest("The chunked body is malformed.")

func (b *Body) takeLine(line []byte) *Problem {
	switch {
	case b.state == atChunkSize:
		return b.beginChunk(line)
	case b.state == atDataEnd && len(line) == 0:
		b.state = atChunkSize
	case len(line) == 0:
		b.state = atEnd
	default:
		if _, ok := parseField(line); !ok || b.state == atDataEnd {
			return badChunks
		}
		b.extra += len(line)
	}
	return nil
}

func (b *Body) beginChunk(line []byte) *Problem {
	digits, extensions, _ := bytes.Cut(line, []byte(";"))
	size, err := strconv.ParseUint(string(bytes.TrimRight(digits, " \t")), 16, 63)
	switch {
	case err != nil || len(digits) > 16:
		return badChunks
	case int64(size) > b.space:
		return tooLarge(b.limit)
	case size == 0:
		b.state = inTrailers
	default:
		b.state, b.left, b.space = inData, int64(size), b.space-int64(size)
	}
	b.extra += len(extensions)
	return nil
}

package hathora

import (
	"errors"
)

// MaxUVarint is the largest value that bin-serde can write.
const MaxUVarint = 1<<42 - 1

// maxUVarintBytes is the maximum encoded size of a UVarint. The format allows leading zeros, so MaxUVarint alone does not
// bound the size.
const maxUVarintBytes = 8

// The decoders in this package return these errors for malformed input.
var (
	ErrShort    = errors.New("frame is truncated")
	ErrTrailing = errors.New("frame has trailing bytes")
	ErrType     = errors.New("frame has an unknown type")
	ErrTooBig   = errors.New("frame or field exceeds its size limit")
)

// AppendUVarint appends v to dst in bin-serde's UVarint encoding. It panics if v exceeds MaxUVarint.
func AppendUVarint(dst []byte, v uint64) []byte {
	if v > MaxUVarint {
		panic("hathora: UVarint exceeds 42 bits")
	}
	for shift := 35; shift > 0; shift -= 7 {
		if v>>shift != 0 {
			dst = append(dst, byte(v>>shift)|0x80)
		}
	}
	return append(dst, byte(v)&0x7f)
}

// ParseUVarint decodes the UVarint at the start of b. n is the encoded size, or 0 if b is incomplete. It returns ErrTooBig for more than 42
// bits or 8 bytes.
func ParseUVarint(b []byte) (v uint64, n int, err error) {
	for i, c := range b {
		if i == maxUVarintBytes || v > MaxUVarint>>7 {
			return 0, 0, ErrTooBig
		}
		v = v<<7 | uint64(c&0x7f)
		if c < 0x80 {
			return v, i + 1, nil
		}
	}
	return 0, 0, nil
}

// AppendString appends s with a UVarint length prefix.
func AppendString[S ~string | ~[]byte](dst []byte, s S) []byte {
	return append(AppendUVarint(dst, uint64(len(s))), s...)
}

// ParseString decodes the length-prefixed string at the start of b. The result aliases b. n is the encoded size, or 0 if b
// is incomplete. If the length exceeds max, ParseString returns ErrTooBig without waiting for the remaining bytes.
func ParseString(b []byte, max int) (s []byte, n int, err error) {
	size, k, err := ParseUVarint(b)
	if k == 0 {
		return nil, 0, err
	}
	if size > uint64(max) {
		return nil, 0, ErrTooBig
	}
	n = k + int(size)
	if n > len(b) {
		return nil, 0, nil
	}
	return b[k:n:n], n, nil
}

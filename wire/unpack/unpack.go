// Package unpack reads the fields of a binary record, so that a decoder checks for truncation once, at the end. It is a subpackage of
// wire because wire imports nothing else of this module. It is not an API for users, and starts no goroutines.
package unpack

import "encoding/binary"

// Reader reads big-endian fields from the front of Rest. After a short read, Failed is true and all reads return zero values.
type Reader struct {
	Rest   []byte
	Failed bool
}

// More reports whether bytes are left.
func (r *Reader) More() bool { return len(r.Rest) > 0 }

// Fail sets Failed and discards the remaining bytes.
func (r *Reader) Fail() { r.Rest, r.Failed = nil, true }

// Take consumes the next n bytes, and returns them without copying. If fewer are left, it sets Failed, discards the rest and returns nil.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.Rest)) {
		r.Fail()
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

// Fixed consumes and returns the next n bytes. If fewer are left, it sets Failed and returns n zeros. n must not come from the input.
func (r *Reader) Fixed(n uint64) []byte {
	if b := r.Take(n); b != nil {
		return b
	}
	return make([]byte, n)
}

func (r *Reader) U8() uint8   { return r.Fixed(1)[0] }
func (r *Reader) U16() uint16 { return binary.BigEndian.Uint16(r.Fixed(2)) }
func (r *Reader) U32() uint32 { return binary.BigEndian.Uint32(r.Fixed(4)) }
func (r *Reader) U64() uint64 { return binary.BigEndian.Uint64(r.Fixed(8)) }

// Field8 and Field16 read a length prefix of 8 or 16 bits, and return that many bytes.
func (r *Reader) Field8() []byte  { return r.Take(uint64(r.U8())) }
func (r *Reader) Field16() []byte { return r.Take(uint64(r.U16())) }

// Uvarint reads a number in the format of [binary.AppendUvarint]. If that is truncated or too large, it sets Failed and returns 0.
func (r *Reader) Uvarint() uint64 {
	v, size := binary.Uvarint(r.Rest)
	if size <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[size:]
	return v
}

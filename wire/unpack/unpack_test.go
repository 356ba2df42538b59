package unpack

import (
	"bytes"
	"fmt"
	"math"
	"testing"
)

func TestReaderFailsOnEveryTruncation(t *testing.T) {
	record := []byte("\x01\x00\x02\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x04\x01a\x00\x01b\x80\x01")
	for size := range len(record) + 1 {
		r := Reader{Rest: record[:size]}
		got := fmt.Sprintf("%d %d %d %d %s %s %d", r.U8(), r.U16(), r.U32(), r.U64(), r.Field8(), r.Field16(), r.Uvarint())
		if whole := size == len(record); r.Failed == whole || r.More() || whole && got != "1 2 3 4 a b 128" {
			t.Errorf("%d of %d bytes: read %q, %+v", size, len(record), got, r)
		}
	}
}

func TestReaderReturnsZerosAfterAFailure(t *testing.T) {
	r := Reader{Rest: []byte{1, 2, 3}}
	if r.Take(math.MaxUint64) != nil || r.U8() != 0 || !bytes.Equal(r.Fixed(2), []byte{0, 0}) || !r.Failed {
		t.Errorf("read data after a failure: %+v", r)
	}
}

package usage

import (
	"encoding/binary"
	"errors"
)

var errMalformed = errors.New("malformed usage record")

// An encoder writes varints and strings. It replaces a repeated string with the index of its first occurrence.
type encoder struct {
	b    []byte
	seen map[string]uint64
}

func (e *encoder) number(n uint64) { e.b = binary.AppendUvarint(e.b, n) }

func (e *encoder) fixed(n uint64) { e.b = binary.BigEndian.AppendUint64(e.b, n) }

func (e *encoder) text(s string) {
	if i, ok := e.seen[s]; ok {
		e.number(i<<1 | 1)
		return
	}
	if e.seen == nil {
		e.seen = map[string]uint64{}
	}
	e.seen[s] = uint64(len(e.seen))
	e.number(uint64(len(s)) << 1)
	e.b = append(e.b, s...)
}

// A decoder reads the output of an encoder. After an error, it returns zero values.
type decoder struct {
	b    []byte
	seen []string
	err  error
}

func (d *decoder) more() bool { return len(d.b) > 0 }

func (d *decoder) fail() { d.b, d.err = nil, errMalformed }

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.b)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.b = d.b[size:]
	return n
}

func (d *decoder) fixed() uint64 {
	if len(d.b) < 8 {
		d.fail()
		return 0
	}
	n := binary.BigEndian.Uint64(d.b)
	d.b = d.b[8:]
	return n
}

func (d *decoder) text() (s string) {
	n := d.number()
	switch value, repeated := n>>1, n&1 == 1; {
	case repeated && value < uint64(len(d.seen)):
		return d.seen[value]
	case repeated || value > uint64(len(d.b)):
		d.fail()
	default:
		s, d.b = string(d.b[:value]), d.b[value:]
		d.seen = append(d.seen, s)
	}
	return s
}

// source names the node that has created a record.
type source struct{ node, region string }

func (s source) encoder() *encoder {
	e := &encoder{}
	e.text(s.node)
	e.text(s.region)
	return e
}

func (d *decoder) source() source { return source{d.text(), d.text()} }

// label returns the node's label in a query that is split by node or region, and "" in other queries.
func (s source) label(by string) string {
	switch by {
	case "node":
		return s.node
	case "region":
		return s.region
	}
	return ""
}

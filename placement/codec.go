package placement

import (
	"encoding/binary"

	"github.com/trunkline-edge/trunkline/wire"
)

// A codec either appends fields to b or reads them from the front of b, so that one list of fields defines a layout for both
// directions. Writing changes no field and checks no limit. After a missing or invalid field, failed is true and reads leave
// their fields unchanged.
type codec struct {
	b       []byte
	writing bool
	failed  bool
}

func appendTo(dst []byte) *codec { return &codec{b: dst, writing: true} }

func (c *codec) next(n int) []byte {
	if c.failed || n > len(c.b) {
		c.fail()
		return nil
	}
	p := c.b[:n]
	c.b = c.b[n:]
	return p
}

func (c *codec) fail() { c.failed, c.b = true, nil }

// array writes or reads a field of a fixed size.
func (c *codec) array(v []byte) *codec {
	if c.writing {
		c.b = append(c.b, v...)
	} else {
		copy(v, c.next(len(v)))
	}
	return c
}

// u8 writes or reads one byte. Reading fails if the value exceeds limit.
func (c *codec) u8(v *uint8, limit uint8) *codec {
	if c.writing {
		c.b = append(c.b, *v)
	} else if p := c.next(1); p != nil && p[0] <= limit {
		*v = p[0]
	} else {
		c.fail()
	}
	return c
}

func (c *codec) u16(v *uint16) *codec {
	if c.writing {
		c.b = binary.BigEndian.AppendUint16(c.b, *v)
	} else if p := c.next(2); p != nil {
		*v = binary.BigEndian.Uint16(p)
	}
	return c
}

func (c *codec) u32(v *uint32) *codec {
	if c.writing {
		c.b = binary.BigEndian.AppendUint32(c.b, *v)
	} else if p := c.next(4); p != nil {
		*v = binary.BigEndian.Uint32(p)
	}
	return c
}

func (c *codec) u64(v *uint64) *codec {
	if c.writing {
		c.b = binary.BigEndian.AppendUint64(c.b, *v)
	} else if p := c.next(8); p != nil {
		*v = binary.BigEndian.Uint64(p)
	}
	return c
}

func (c *codec) i64(v *int64) *codec {
	bits := uint64(*v)
	if c.u64(&bits); !c.writing {
		*v = int64(bits)
	}
	return c
}

func (c *codec) bool(v *bool) *codec {
	var b uint8
	if *v {
		b = 1
	}
	if c.u8(&b, 1); !c.writing {
		*v = b == 1
	}
	return c
}

// bytes writes or reads a field with a u16 length prefix. Reading yields a copy, or nil for an empty field, and fails if the length
// exceeds limit.
func (c *codec) bytes(v *[]byte, limit int) *codec {
	n := uint16(len(*v))
	switch c.u16(&n); {
	case c.writing:
		c.b = append(c.b, *v...)
	case int(n) > limit:
		c.fail()
	default:
		*v = append([]byte(nil), c.next(int(n))...)
	}
	return c
}

func (c *codec) text(v *string, limit int) *codec {
	b := []byte(*v)
	if c.bytes(&b, limit); !c.writing {
		*v = string(b)
	}
	return c
}

// count writes n as the length of a list, or reads a list's length. It returns the length.
func (c *codec) count(n int) uint32 {
	v := uint32(n)
	c.u32(&v)
	return v
}

func (c *codec) app(v *wire.AppID) *codec         { return c.array(v[:]) }
func (c *codec) room(v *wire.RoomID) *codec       { return c.u64((*uint64)(v)) }
func (c *codec) epoch(v *wire.Epoch) *codec       { return c.u64((*uint64)(v)) }
func (c *codec) backend(v *wire.BackendID) *codec { return c.u64((*uint64)(v)) }
func (c *codec) lease(v *wire.LeaseID) *codec     { return c.u64((*uint64)(v)) }
func (c *codec) gen(v *wire.Gen) *codec           { return c.u32((*uint32)(v)) }
func (c *codec) store(v *wire.StoreID) *codec     { return c.u32((*uint32)(v)) }

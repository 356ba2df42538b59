package tunnel

import "time"

// quietAfter exceeds the longest time between two renewals of a backend.
const quietAfter = leaseTick + leaseTick/2

// IsQuiet reports whether a backend with a lease has missed a renewal. It is false for all other backends.
func IsQuiet(t Tunnel) bool {
	m, ok := t.(interface{ Quiet() bool })
	return ok && m.Quiet()
}

// Quiet implements IsQuiet. A reader that is busy cannot tell, because the peer's frames may be waiting.
func (m *connMux) Quiet() bool {
	return m.grantsLeases && !m.c.handling.Load() && m.c.age()-time.Duration(m.c.lastRead.Load()) > quietAfter
}

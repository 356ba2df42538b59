package wire

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// ProcessIdentity lets a node on a backend's machine see that the backend's process has exited. The zero value means unknown.
type ProcessIdentity struct {
	PID   uint32
	Scope ProcessScope
}

// ProcessScope says where a PID is valid, and which connection its process has opened.
type ProcessScope [16]byte

// ScopeOf returns the start of the SHA-256 hash of its arguments, separated by a space. On Linux, pidScope is the UUID in
// /proc/sys/kernel/random/boot_id, a space, and the target of /proc/self/ns/pid. port is the backend's own TCP port of the tunnel.
func ScopeOf(pidScope string, port uint16) ProcessScope {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", pidScope, port))
	return ProcessScope(sum[:])
}

// AppendBackendOffer appends the payload of a backend's Offer frame to dst: the feature bits in 8 bytes, the PID and its scope. Without
// an identity, it is like MoreFeatures.Append.
func AppendBackendOffer(dst []byte, m MoreFeatures, id ProcessIdentity) []byte {
	if id == (ProcessIdentity{}) {
		return m.Append(dst)
	}
	dst = binary.LittleEndian.AppendUint64(dst, uint64(m))
	return append(binary.BigEndian.AppendUint32(dst, id.PID), id.Scope[:]...)
}

// ProcessOfOffer returns the identity in the payload of a backend's Offer frame, or zero if it has none.
func ProcessOfOffer(p []byte) ProcessIdentity {
	if len(p) < 12+len(ProcessScope{}) {
		return ProcessIdentity{}
	}
	return ProcessIdentity{PID: binary.BigEndian.Uint32(p[8:]), Scope: ProcessScope(p[12:])}
}

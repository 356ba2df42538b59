package udpport

import (
	"bytes"
	"encoding/binary"
	"net"
	"sync"
	_ "unsafe" // for go:linkname

	"github.com/pion/dtls/v4/pkg/crypto/ciphersuite"
)

const (
	// recordHeaderSize is the size of a DTLS record header: type u8, version u16, epoch u16, number u48, size u16. It
	// excludes the optional connection ID, which precedes the size field.
	recordHeaderSize = 13
	// typeHandshake and typeWithID are the content types of handshake records and of records with a connection ID. In a
	// record with an ID, the real content type is encrypted.
	typeHandshake, typeWithID = 22, 25
	// maxHandshakeRecords limits the records in one handshake. A handshake record with this sequence number or higher is
	// "late", and the port drops it. A real handshake needs about ten records, plus retransmissions.
	maxHandshakeRecords = 64
)

// filteredSocket drops datagrams that contain handshake records numbered maxHandshakeRecords or higher. The DTLS library
// would otherwise buffer up to 2 MB of forged records per connection.
type filteredSocket struct{ net.PacketConn }

func (s filteredSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := s.PacketConn.ReadFrom(b)
		if err != nil || !hasLateHandshakeRecord(b[:n]) {
			return n, from, err
		}
	}
}

// hasLateHandshakeRecord reports whether a datagram contains a handshake record numbered maxHandshakeRecords or higher. The
// DTLS library accepts each record number only once, so dropping such records bounds the library's memory use.
func hasLateHandshakeRecord(b []byte) bool {
	for len(b) >= recordHeaderSize {
		if b[0] == typeHandshake && isLateRecordNumber(binary.BigEndian.Uint64(b[3:])) {
			return true
		}
		head := recordHeaderSize
		if b[0] == typeWithID {
			head += idSize
		}
		if len(b) < head {
			return false
		}
		b = b[min(len(b), head+int(binary.BigEndian.Uint16(b[head-2:]))):]
	}
	return false
}

// isLateRecordNumber reports whether a record number is too high for a handshake. It ignores the first 16 bits, which are
// the epoch.
func isLateRecordNumber(number uint64) bool { return number<<16>>16 >= maxHandshakeRecords }

var offeredSuites = []ciphersuite.ID{
	ciphersuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, ciphersuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	ciphersuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, ciphersuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	ciphersuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, ciphersuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// builtinSuites is the DTLS library's internal table of cipher suites. It is accessed by linkname because the library has no
// option to replace a built-in suite.
//
//go:linkname builtinSuites github.com/pion/dtls/v4/internal/ciphersuite.builtinCipherSuites
var builtinSuites map[ciphersuite.ID]ciphersuite.Suite

// installSuiteFilters wraps each offered cipher suite in a filteredSuite. It panics if an update of the DTLS library has
// moved builtinCipherSuites.
var installSuiteFilters = sync.OnceFunc(func() {
	for _, id := range offeredSuites {
		builtinSuites[id] = filteredSuite{builtinSuites[id].(ciphersuite.ConnectionSuite)}
	}
})

// filteredSuite drops late handshake records that have a connection ID. filteredSocket cannot recognize these records,
// because their content type is encrypted.
type filteredSuite struct{ ciphersuite.ConnectionSuite }

func (s filteredSuite) NewConnectionProtection(keys ciphersuite.KeyMaterial) (ciphersuite.Protection, error) {
	p, err := s.ConnectionSuite.NewConnectionProtection(keys)
	return filteredRecords{p}, err
}

type filteredRecords struct{ ciphersuite.Protection }

// Open decrypts a record. It returns an error for a late handshake record, which makes the DTLS library drop the record.
func (s filteredRecords) Open(r ciphersuite.Record, sealed []byte) ([]byte, error) {
	b, err := s.Protection.Open(r, sealed)
	if err == nil && isLateRecordNumber(r.RecordNumber()) && isHandshakeWithID(r, b) {
		return nil, ciphersuite.ErrAuthenticationFailed
	}
	return b, err
}

// isHandshakeWithID reports whether r is a handshake record with a connection ID. The real content type of such a record is
// the last nonzero byte of its plaintext b.
func isHandshakeWithID(r ciphersuite.Record, b []byte) bool {
	if !bytes.HasSuffix(bytes.TrimRight(b, "\x00"), []byte{typeHandshake}) {
		return false
	}
	head, err := r.AuthenticationData(len(b)) // checked last because it allocates
	return err != nil || head[8] == typeWithID
}

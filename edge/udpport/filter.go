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
	// recordHead is the size of a record header: type u8, version u16, epoch u16, number u48, size u16. A connection ID
	// precedes the size.
	recordHead = 13
	// These are the content types of handshake records and of records with a connection ID. A record with an ID encrypts its
	// real type.
	typeHandshake, typeWithID = 22, 25
	// maxHandshake limits the record numbers of a handshake in one epoch. A handshake needs about ten, plus retransmissions.
	maxHandshake = 64
)

// filteredSocket is a DTLS socket that drops late handshake records. The library would otherwise buffer up to 2 MB of forged
// records per connection.
type filteredSocket struct{ net.PacketConn }

func (s filteredSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := s.PacketConn.ReadFrom(b)
		if err != nil || !lateHandshake(b[:n]) {
			return n, from, err
		}
	}
}

// lateHandshake reports whether a datagram has a handshake record numbered above maxHandshake. The library accepts each
// number only once.
func lateHandshake(b []byte) bool {
	for len(b) >= recordHead {
		if b[0] == typeHandshake && late(binary.BigEndian.Uint64(b[3:])) {
			return true
		}
		head := recordHead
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

// late reports whether a record number is too high for a handshake. It ignores the first 16 bits, which are the epoch.
func late(number uint64) bool { return number<<16>>16 >= maxHandshake }

// offered lists the cipher suites that clients may use.
var offered = []ciphersuite.ID{
	ciphersuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, ciphersuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	ciphersuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, ciphersuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	ciphersuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, ciphersuite.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// suites is the DTLS library's table of cipher suites. The library's options cannot replace a built-in suite.
//
//go:linkname suites github.com/pion/dtls/v4/internal/ciphersuite.builtinCipherSuites
var suites map[ciphersuite.ID]ciphersuite.Suite

// filterSuites wraps each offered suite in a filteredSuite. It panics if a library update has moved the table.
var filterSuites = sync.OnceFunc(func() {
	for _, id := range offered {
		suites[id] = filteredSuite{suites[id].(ciphersuite.ConnectionSuite)}
	}
})

// filteredSuite drops late handshake records that have a connection ID, and therefore an encrypted type.
type filteredSuite struct{ ciphersuite.ConnectionSuite }

func (s filteredSuite) NewConnectionProtection(keys ciphersuite.KeyMaterial) (ciphersuite.Protection, error) {
	p, err := s.ConnectionSuite.NewConnectionProtection(keys)
	return filteredRecords{p}, err
}

type filteredRecords struct{ ciphersuite.Protection }

// Open decrypts a record. After an error, the library drops the record.
func (s filteredRecords) Open(r ciphersuite.Record, sealed []byte) ([]byte, error) {
	b, err := s.Protection.Open(r, sealed)
	if err == nil && late(r.RecordNumber()) && hidesHandshake(r, b) {
		return nil, ciphersuite.ErrAuthenticationFailed
	}
	return b, err
}

// hidesHandshake reports whether a record with a connection ID is a handshake record. The real type is its last nonzero
// byte.
func hidesHandshake(r ciphersuite.Record, b []byte) bool {
	if !bytes.HasSuffix(bytes.TrimRight(b, "\x00"), []byte{typeHandshake}) {
		return false
	}
	head, err := r.AuthenticationData(len(b)) // this call allocates
	return err != nil || head[8] == typeWithID
}

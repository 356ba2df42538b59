package udpport

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"fmt"
	_ "unsafe" // for go:linkname

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/crypto/ciphersuite"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/dtls/v4/pkg/protocol/handshake"
	"github.com/pion/dtls/v4/pkg/protocol/recordlayer"
	"github.com/pion/transport/v5/replaydetector"
)

const (
	// epoch is the epoch of all encrypted records, because the port does not renegotiate.
	epoch = 1
	// replayWindow is how far a record may lag behind the newest one (RFC 6347, section 4.1.2.6).
	replayWindow = 64
)

// builtinSuites is the DTLS library's internal table of cipher suites. It is accessed by linkname because the library exports their
// interface, but not the suites.
//
//go:linkname builtinSuites github.com/pion/dtls/v4/internal/ciphersuite.builtinCipherSuites
var builtinSuites map[ciphersuite.ID]ciphersuite.Suite

// negotiated is the result of a handshake. Its fields are those of the library's serialized [dtls.State] that records need.
type negotiated struct {
	CipherSuiteID                         uint16
	MasterSecret                          []byte
	LocalRandom, RemoteRandom             [handshake.RandomLength]byte
	LocalEpoch, RemoteEpoch               uint16
	SequenceNumber, RemoteSequenceNumber  uint64 // the first unused numbers
	LocalConnectionID, RemoteConnectionID []byte
	RRCNegotiated                         bool
	NegotiatedProtocol                    string
}

// readNegotiated extracts the result of a handshake. The connection that state came from must not send any more records.
func readNegotiated(state *dtls.State) (*negotiated, error) {
	b, err := state.MarshalBinary()
	if err != nil {
		return nil, err
	}
	n := new(negotiated)
	if err := gob.NewDecoder(bytes.NewReader(b)).Decode(n); err != nil {
		return nil, err
	}
	// Both sides have sent Finished, so a zero means that the library has renamed a field. Going on could reuse a nonce.
	if n.LocalEpoch != epoch || n.RemoteEpoch != epoch || n.SequenceNumber == 0 || n.RemoteSequenceNumber == 0 || len(n.MasterSecret) == 0 {
		return nil, errors.New("the DTLS library's state is incomplete")
	}
	return n, nil
}

// serverKeys is the [ciphersuite.KeyMaterial] of the node's side.
type serverKeys struct{ n *negotiated }

func (k serverKeys) MasterSecret() []byte         { return k.n.MasterSecret }
func (k serverKeys) ClientRandom() []byte         { return k.n.RemoteRandom[:] }
func (k serverKeys) ServerRandom() []byte         { return k.n.LocalRandom[:] }
func (serverKeys) Role() ciphersuite.EndpointRole { return ciphersuite.EndpointRoleServer }

// recordLayer seals and opens the records of one connection, with the library's framing, cipher suites and replay detector. It is not
// safe for concurrent use.
type recordLayer struct {
	protection        ciphersuite.Protection
	localID, remoteID []byte // the connection IDs in the records from and to the client, or empty
	next              uint64 // the sequence number of the next record to the client
	first             uint64 // the client's lower sequence numbers belong to the handshake
	replays           replaydetector.CheckAccepter
	header            recordHeader // of the current record; a field, so that it is not allocated each time
}

func newRecordLayer(n *negotiated) (*recordLayer, error) {
	suite, ok := builtinSuites[ciphersuite.ID(n.CipherSuiteID)].(ciphersuite.ConnectionSuite)
	if !ok {
		return nil, fmt.Errorf("unknown cipher suite %#x", n.CipherSuiteID)
	}
	protection, err := suite.NewConnectionProtection(serverKeys{n})
	if err != nil {
		return nil, err
	}
	return &recordLayer{
		protection: protection, localID: n.LocalConnectionID, remoteID: n.RemoteConnectionID,
		next: n.SequenceNumber, first: n.RemoteSequenceNumber,
		replays: replaydetector.New(replayWindow, recordlayer.MaxSequenceNumber).(replaydetector.CheckAccepter),
	}, nil
}

// seal returns an encrypted record. It fails once the sequence numbers are used up.
func (r *recordLayer) seal(kind protocol.ContentType, content []byte) (record []byte, err error) {
	if len(r.remoteID) > 0 {
		if content, err = recordlayer.MarshalInnerPlaintext(content, kind, 0); err != nil {
			return nil, err
		}
		kind = protocol.ContentTypeConnectionID
	}
	r.header.kind, r.header.seq, r.header.id = kind, r.next, r.remoteID
	r.next++
	sealed, err := r.protection.Seal(&r.header, content)
	if err != nil {
		return nil, err
	}
	return recordlayer.MarshalRecord(recordlayer.RecordConfig{
		ContentType: kind, Version: protocol.Version1_2, Epoch: epoch, SequenceNumber: r.header.seq, ConnectionID: r.remoteID,
	}, sealed)
}

// opened is an authentic record that has not been seen before.
type opened struct {
	kind    protocol.ContentType
	content []byte
	newest  bool // no record with a higher sequence number has arrived
}

// open decrypts one record. It returns false for a record that is malformed, unencrypted, forged or replayed.
func (r *recordLayer) open(record []byte) (o opened, ok bool) {
	parsed, err := recordlayer.ParseRecord(record, len(r.localID))
	if err != nil || parsed.Version() != protocol.Version1_2 || parsed.Epoch() != epoch || !bytes.Equal(parsed.ConnectionID(), r.localID) {
		return o, false
	}
	seq := parsed.SequenceNumber()
	unseen := r.replays.CheckSeq(seq)
	if seq < r.first || !unseen.Passed() {
		return o, false
	}
	o.kind = parsed.ContentType()
	r.header.kind, r.header.seq, r.header.id = o.kind, seq, r.localID
	if o.content, err = r.protection.Open(&r.header, parsed.Payload()); err == nil && len(r.localID) > 0 {
		o.content, o.kind, _, err = recordlayer.ParseInnerPlaintext(o.content)
	}
	if err != nil {
		return opened{}, false
	}
	o.newest = r.replays.Accept(unseen)
	return o, true
}

// recordHeader is a [ciphersuite.Record].
type recordHeader struct {
	kind protocol.ContentType
	seq  uint64
	id   []byte
	data []byte // reused by AuthenticationData
}

func (h *recordHeader) RecordNumber() uint64 { return epoch<<48 | h.seq }

// AuthenticationData returns the header as RFC 6347, section 4.1.2.1 authenticates it, or with a connection ID as RFC 9146, section 5.3
// does. The result is valid until the next call.
func (h *recordHeader) AuthenticationData(size int) ([]byte, error) {
	b, kind, version := h.data[:0], byte(h.kind), protocol.Version1_2
	if len(h.id) == 0 {
		b = append(binary.BigEndian.AppendUint64(b, h.RecordNumber()), kind, version.Major(), version.Minor())
	} else {
		b = append(binary.BigEndian.AppendUint64(b, 1<<64-1), kind, byte(len(h.id)), kind, version.Major(), version.Minor())
		b = append(binary.BigEndian.AppendUint64(b, h.RecordNumber()), h.id...)
	}
	h.data = binary.BigEndian.AppendUint16(b, uint16(size))
	return h.data, nil
}

package udpport

import (
	"bytes"
	"encoding/binary"
	"net"
	"testing"

	"github.com/pion/dtls/v4/pkg/crypto/ciphersuite"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// typeCertificate is a handshake message type that differs from all datagram kinds.
const typeCertificate = 11

// handshakeMessage returns an unfragmented handshake message with the given sequence number.
func handshakeMessage(number uint16) []byte {
	const size = 1300
	whole := []byte{size >> 16, size >> 8, size & 0xff}
	b := append([]byte{typeCertificate}, whole...)
	b = append(binary.BigEndian.AppendUint16(b, number), 0, 0, 0)
	return append(append(b, whole...), make([]byte, size)...)
}

// handshakeRecord wraps message in an unencrypted handshake record.
func handshakeRecord(number uint64, message []byte) []byte {
	b := append([]byte{typeHandshake, 0xfe, 0xfd}, binary.BigEndian.AppendUint64(nil, number)...) // the top 16 bits of number are the DTLS epoch
	return append(binary.BigEndian.AppendUint16(b, uint16(len(message))), message...)
}

// The DTLS library buffers out-of-order handshake messages, even on an established connection. The port's filters must bound
// that memory.
func TestHandshakeRecordsOfAConnectedClientTakeLittleMemory(t *testing.T) {
	for name, write := range map[string]func(conn net.Conn, socket net.PacketConn, to net.Addr, i int) error{
		"from its address": func(_ net.Conn, socket net.PacketConn, to net.Addr, i int) error {
			_, err := socket.WriteTo(handshakeRecord(uint64(i), handshakeMessage(uint16(100+i))), to)
			return err
		},
		"with its connection id": func(conn net.Conn, _ net.PacketConn, _ net.Addr, i int) error {
			_, err := conn.Write(handshakeMessage(uint16(100 + i)))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			sealCertificatesAsHandshake(t)
			n, socket := startNode(t, nil), testnet.ListenUDP(t)
			conn, err := dial(t, socket, n.addr)
			if err != nil {
				t.Fatal(err)
			}
			s := startTestStream(t, conn)
			mustEcho(t, s, "before")
			before := testenv.HeapInUse()
			for i := range 2_000 {
				if err := write(conn, socket, n.addr, i); err != nil {
					t.Fatal(err)
				}
				if i%50 == 0 {
					mustEcho(t, s, "between") // the echo proves that the node has read the earlier records
				}
			}
			if took := testenv.HeapInUse() - before; took > 500<<10 {
				t.Errorf("the node keeps %d KiB for one client", took>>10)
			}
			mustEcho(t, s, "after"+string(rune(typeHandshake))) // the last byte mimics a handshake record
		})
	}
}

func TestLateHandshakeRecordIsFoundBehindOthers(t *testing.T) {
	late := handshakeRecord(maxHandshakeRecords, handshakeMessage(100))
	withID := append([]byte{typeWithID, 0xfe, 0xfd, 0, 1, 0, 0, 0, 0, 1, 0}, make([]byte, idSize)...)
	withID = append(withID, 0, 3, 1, 2, 3)
	for name, first := range map[string][]byte{"handshake": handshakeRecord(0, handshakeMessage(0)), "with a connection id": withID} {
		if hasLateHandshakeRecord(first) {
			t.Errorf("%s: dropped alone", name)
		}
		if !hasLateHandshakeRecord(append(first, late...)) {
			t.Errorf("%s: the late record behind it was not found", name)
		}
	}
}

// sealCertificatesAsHandshake lets a test client forge encrypted handshake records. Any datagram that begins with
// typeCertificate is then sent with the handshake content type.
func sealCertificatesAsHandshake(t *testing.T) {
	installSuiteFilters()
	id := offeredSuites[0]
	suite := builtinSuites[id].(ciphersuite.ConnectionSuite)
	builtinSuites[id] = forgingSuite{suite}
	t.Cleanup(func() { builtinSuites[id] = suite })
}

type forgingSuite struct{ ciphersuite.ConnectionSuite }

func (s forgingSuite) NewConnectionProtection(keys ciphersuite.KeyMaterial) (ciphersuite.Protection, error) {
	p, err := s.ConnectionSuite.NewConnectionProtection(keys)
	if keys.Role() == ciphersuite.EndpointRoleClient {
		p = forgingProtection{p}
	}
	return p, err
}

type forgingProtection struct{ ciphersuite.Protection }

func (l forgingProtection) Seal(r ciphersuite.Record, b []byte) ([]byte, error) {
	if b[0] == typeCertificate {
		b = bytes.Clone(b)
		b[len(b)-1] = typeHandshake // with a connection ID, the type follows the content
	}
	return l.Protection.Seal(r, b)
}

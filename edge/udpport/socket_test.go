package udpport

import (
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"testing"

	"golang.org/x/net/ipv4"

	"github.com/trunkline-edge/trunkline/test/testnet"
)

// recordingConn is a batchConn that takes at most three packets in a call, and keeps copies by port.
type recordingConn struct {
	batchConn
	packets map[int][][]byte
}

func (c recordingConn) WriteBatch(packets []ipv4.Message, _ int) (int, error) {
	packets = packets[:min(len(packets), 3)]
	for _, p := range packets {
		port := p.Addr.(*net.UDPAddr).Port
		c.packets[port] = append(c.packets[port], bytes.Clone(p.Buffers[0]))
	}
	return len(packets), nil
}

func TestOutboxKeepsTheOrderOfConcurrentClients(t *testing.T) {
	conn := recordingConn{packets: map[int][][]byte{}}
	out := newOutbox(conn)
	const clients, records, size = 2 * batchSize, 100, 100
	var want []byte
	for i := range records {
		want = append(binary.BigEndian.AppendUint32(want, uint32(i)), make([]byte, size-4)...)
	}
	var senders sync.WaitGroup
	for port := range clients {
		senders.Go(func() {
			to := &returnAddr{UDPAddr: &net.UDPAddr{Port: port}}
			for record := range slices.Chunk(want, size) {
				out.addRecord(to, record)
			}
			out.flush()
		})
	}
	senders.Wait()
	for port := range clients {
		packets := conn.packets[port]
		if !bytes.Equal(slices.Concat(packets...), want) {
			t.Fatalf("client %d did not get its records in order", port)
		}
		if slices.ContainsFunc(packets, func(b []byte) bool { return len(b) > maxSharedPacket || len(b)%size != 0 }) {
			t.Fatalf("client %d got a packet that is too large or splits a record", port)
		}
	}
}

func TestRefusedPacketDelaysNoOther(t *testing.T) {
	socket, client := testnet.ListenUDP(t), testnet.ListenUDP(t)
	to := &returnAddr{UDPAddr: client.LocalAddr().(*net.UDPAddr)}
	for _, conn := range []batchConn{newBatchConn(socket), oneByOne{socket}} {
		out := newOutbox(conn)
		out.add(to, []byte("one"))
		out.add(to, make([]byte, 70_000)) // more than UDP can carry
		out.add(to, []byte("two"))
		out.addRecord(to, []byte(", three"))
		out.flush()
		if a, b := readPacket(t, client), readPacket(t, client); string(a) != "one" || string(b) != "two, three" {
			t.Errorf("%T sent %q and %q", conn, a, b)
		}
	}
}

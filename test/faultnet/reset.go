package faultnet

import "encoding/binary"

const (
	ipHeader  = 20
	tcpHeader = 20
	flagRST   = 0x04
	flagACK   = 0x10
)

// isResettableTCP reports whether packet is a TCP segment without the RST flag. It returns false for packets with IPv4
// options, which resetPackets cannot parse.
func isResettableTCP(packet []byte) bool {
	return len(packet) >= ipHeader+tcpHeader && packet[0] == 0x45 && packet[9] == 6 && packet[ipHeader+13]&flagRST == 0
}

// resetPackets returns an RST packet for each endpoint of packet's TCP connection. An endpoint accepts a reset only if the
// reset carries the next expected sequence number. The sender expects packet's acknowledgment number, and the receiver
// expects packet's sequence number. A dial is refused only by a reset that acknowledges its SYN.
func resetPackets(packet []byte) (toSender, toReceiver []byte) {
	src := packet[12:16]
	dst := packet[16:20]
	segment := packet[ipHeader:]
	seq, ack := binary.BigEndian.Uint32(segment[4:]), binary.BigEndian.Uint32(segment[8:])
	srcPort, dstPort := segment[0:2], segment[2:4]
	return buildResetPacket(dst, src, dstPort, srcPort, ack, seq+1), buildResetPacket(src, dst, srcPort, dstPort, seq, ack)
}

// buildResetPacket returns a TCP RST segment, including its IPv4 header.
func buildResetPacket(src, dst, srcPort, dstPort []byte, seq, ack uint32) []byte {
	p := make([]byte, ipHeader+tcpHeader)
	p[0] = 0x45
	binary.BigEndian.PutUint16(p[2:], uint16(len(p)))
	p[8] = 64 // time to live
	p[9] = 6  // TCP
	copy(p[12:], src)
	copy(p[16:], dst)
	binary.BigEndian.PutUint16(p[10:], checksum(p[:ipHeader], 0))

	segment := p[ipHeader:]
	copy(segment[0:], srcPort)
	copy(segment[2:], dstPort)
	binary.BigEndian.PutUint32(segment[4:], seq)
	binary.BigEndian.PutUint32(segment[8:], ack)
	segment[12] = tcpHeader / 4 << 4
	segment[13] = flagRST | flagACK
	// The checksum covers a pseudo header too: both addresses, the protocol and the length.
	binary.BigEndian.PutUint16(segment[16:], checksum(p[12:], 6+tcpHeader))
	return p
}

// checksum returns the RFC 1071 checksum of data, using sum as the initial value. The length of data must be even.
func checksum(data []byte, sum uint32) uint16 {
	for i := 0; i < len(data); i += 2 {
		sum += uint32(binary.BigEndian.Uint16(data[i:]))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

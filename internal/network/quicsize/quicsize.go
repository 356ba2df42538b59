// Package quicsize has the packet size with which all QUIC endpoints start.
package quicsize

// InitialPacket is the UDP payload size until path MTU discovery finds a larger one. It is QUIC's minimum, and still fits
// wire.MaxDatagram. With quic-go's default of 1280 bytes, the handshake fails on a VPN whose MTU is 1280.
const InitialPacket = 1200

// Package testnet gives tests sockets on the loopback address, which close when the test ends, and a certificate for them. It
// also picks free ports for flags that do not accept the port 0, and leaves no goroutine running.
package testnet

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http/httptest"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Listen listens on a free TCP port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Check(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

// ListenUDP opens a socket on a free UDP port.
func ListenUDP(t testing.TB) *net.UDPConn {
	t.Helper()
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Check(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// Dial connects to a TCP address.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	conn, err := fakenet.Dialer(0).Dial("tcp", address)
	testenv.Check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// Pair returns both ends of a TCP connection.
func Pair(t testing.TB) (accepted, dialed *net.TCPConn) {
	t.Helper()
	ln := Listen(t)
	defer ln.Close()
	dialed = Dial(t, ln.Addr().String()).(*net.TCPConn)
	conn, err := ln.Accept()
	testenv.Check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn.(*net.TCPConn), dialed
}

// TLS returns a new server configuration and a pool that trusts it. The certificate is always the same, and is valid for
// 127.0.0.1 and example.com.
func TLS() (*tls.Config, *x509.CertPool) {
	https := httptest.NewTLSServer(nil) // started only for its certificate
	https.Close()
	roots := x509.NewCertPool()
	roots.AddCert(https.Certificate())
	return &tls.Config{Certificates: https.TLS.Certificates}, roots
}

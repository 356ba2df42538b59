package rpc

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

type tlsDialer struct {
	Dialer
	config *tls.Config
}

func (d tlsDialer) Dial(_ context.Context, addr, _ string, _ nodeport.Kind) (net.Conn, error) {
	return tls.Dial("tcp", addr, d.config)
}

// BenchmarkCall measures an echo over TLS on loopback.
func BenchmarkCall(b *testing.B) {
	certs := httptest.NewTLSServer(nil)
	certs.Close()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", certs.TLS)
	if err != nil {
		b.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			NewServer(slog.Default(), echo.Handler(echoBody)).Serve(b.Context(), conn, nodeport.Peer{Claims: nodeport.Claims{NodeID: "a"}})
		}
	}()
	client := NewClient(tlsDialer{config: certs.Client().Transport.(*http.Transport).TLSClientConfig})
	go client.Run(b.Context())
	body := make([]byte, 16<<10)
	call := func(b *testing.B, size int) {
		if _, err := echo.Call(b.Context(), client, listener.Addr().String(), "b", body[:size]); err != nil {
			b.Error(err)
		}
	}
	for name, size := range map[string]int{"alone": 64, "alone-16KiB": len(body)} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				call(b, size)
			}
		})
	}
	b.Run("many-in-flight", func(b *testing.B) {
		b.SetParallelism(64)
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				call(b, 64)
			}
		})
	})
}

package main

import (
	"context"
	"crypto/tls"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/test/testnet"
)

// Without the wait, more clients than runParallel admits can be in the accept queue, and quic-go refuses the next one.
func TestQUICClientWaitsForTheEchoServer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cfg, roots := testnet.TLS()
	cfg.NextProtos = []string{nativeALPN}
	ln, err := quic.ListenAddr("127.0.0.1:0", cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	accepted := make(chan struct{})
	go func() {
		conn, err := ln.Accept(ctx)
		if err != nil {
			return
		}
		if stream, err := conn.AcceptStream(ctx); err == nil {
			close(accepted)
			echoStream(stream)
		}
	}()
	echo := &server{clientAddr: ln.Addr().String(), tls: &tls.Config{RootCAs: roots}}
	nc, err := newTarget(echo, transportNamed("quic"), "").dialQUIC(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	select {
	case <-accepted:
	default:
		t.Error("the dial returned before the server had accepted the connection")
	}
}

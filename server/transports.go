package server

import (
	"context"
	"crypto/tls"
	"os"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/quicport"
	"github.com/trunkline-edge/trunkline/edge/udpport"
	"github.com/trunkline-edge/trunkline/edge/webtransport"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/wire"
)

// newQUICPort returns a port that passes native QUIC clients and WebTransport clients, with their datagrams, to the client server.
func newQUICPort(clients *client.Server, node string, keys *trust.Keys, config *tls.Config) (*quicport.Port, error) {
	// Disable the quic-go warning about small UDP buffers, because quic-go prints it without using the node's logger. See
	// docs/operations/join.md#sizing for the buffer settings.
	if err := os.Setenv("QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING", "true"); err != nil {
		return nil, err
	}

	cfg := quicport.Default()
	cfg.TokenKey, cfg.ResetKey = keys.QUICKeys()
	cfg.Node = node
	browsers := webtransport.New(cfg.Window, func(ctx context.Context, s *quicport.Stream, app wire.AppID) {
		serveQUICStream(ctx, clients, s, client.StreamInfo{Transport: "webtransport", App: app, Send: s.SendDatagram})
	})

	return quicport.New(cfg, quicport.Deps{
		TLS: config, OnPanic: clients.LogPanic,
		ServeNative: func(ctx context.Context, s *quicport.Stream) {
			serveQUICStream(ctx, clients, s, client.StreamInfo{Transport: "quic", Send: s.SendDatagram})
		},
		Handlers: map[string]quicport.Handler{webtransport.ALPN: browsers.Serve},
	})
}

// serveQUICStream passes the stream of a QUIC or WebTransport client to the client server. If the server accepts datagrams from this
// client, serveQUICStream starts a goroutine that forwards them to it until the connection closes.
func serveQUICStream(ctx context.Context, clients *client.Server, s *quicport.Stream, info client.StreamInfo) {
	receive := clients.ServeStream(ctx, s, info)
	if receive == nil {
		return
	}
	s.Go(func() {
		for {
			b, err := s.ReceiveDatagram(context.Background()) // not ctx, which may end when the handler returns
			if err != nil {
				return
			}
			if backend := receive(b); backend != nil {
				backend.Flush()
			}
		}
	})
}

// newUDPPort returns a port that passes UDP clients to the client server. It encrypts with the certificate of the TLS configuration,
// or not at all if plain is set.
func newUDPPort(clients *client.Server, plain bool, config *tls.Config, slots *overload.Slots) (*udpport.Port, error) {
	cfg := udpport.Default()
	deps := udpport.Deps{OnPanic: clients.LogPanic, ServeNative: func(ctx context.Context, s *udpport.Stream) {
		if receive := clients.ServeStream(ctx, s, client.StreamInfo{Transport: "udp", Send: s.SendDatagram, Flush: s.Flush}); receive != nil {
			s.OnDatagram(receive)
		}
	}}
	cfg.Plain = plain
	if !plain {
		deps.Certificate = slots.LimitSigning(config).GetCertificate
	}
	return udpport.New(cfg, deps)
}

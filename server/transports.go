package server

import (
	"context"
	"os"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/quicport"
	"github.com/trunkline-edge/trunkline/edge/udpport"
	"github.com/trunkline-edge/trunkline/edge/webtransport"
	"github.com/trunkline-edge/trunkline/wire"
)

func (n *node) initQUIC() (err error) {
	if len(n.sockets.udp["quic"]) == 0 {
		return nil
	}
	// Disable the quic-go warning about small UDP buffers, because quic-go prints it without using the node's logger. See
	// docs/operations/sizing.md for the buffer settings.
	if err := os.Setenv("QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING", "true"); err != nil {
		return err
	}
	cfg := quicport.Default()
	cfg.TokenKey, cfg.ResetKey = n.cluster.Secrets().QUICKeys()
	cfg.Node = n.cfg.NodeID
	browsers := webtransport.New(cfg.Window, func(ctx context.Context, s *quicport.Stream, app wire.AppID) {
		n.serveStream(ctx, s, client.StreamInfo{Transport: "webtransport", App: app, Send: s.SendDatagram})
	})
	n.quic, err = quicport.New(cfg, quicport.Deps{
		TLS: n.quicTLS, OnPanic: n.client.LogPanic,
		ServeNative: func(ctx context.Context, s *quicport.Stream) {
			n.serveStream(ctx, s, client.StreamInfo{Transport: "quic", Send: s.SendDatagram})
		},
		Handlers: map[string]quicport.Handler{webtransport.ALPN: browsers.Serve},
	})
	return err
}

// serveStream serves a QUIC or WebTransport client and forwards its datagrams until the connection closes.
func (n *node) serveStream(ctx context.Context, s *quicport.Stream, info client.StreamInfo) {
	receive := n.client.ServeStream(ctx, s, info)
	if receive == nil {
		return
	}
	for {
		b, err := s.ReceiveDatagram(ctx)
		if err != nil {
			return
		}
		receive(b)
	}
}

func (n *node) initUDP() (err error) {
	if len(n.sockets.udp["udp"]) == 0 {
		return nil
	}
	cfg, deps := udpport.Default(), udpport.Deps{ServeNative: n.serveUDP, OnPanic: n.client.LogPanic}
	if cfg.Plain = n.cfg.InsecureUDP; cfg.Plain {
		n.log.Warn("UDP traffic is not encrypted because --insecure-udp is set", "addresses", n.sockets.addresses()["udp"])
	} else {
		deps.Certificate = n.tls.GetCertificate
	}
	n.udp, err = udpport.New(cfg, deps)
	return err
}

func (n *node) serveUDP(ctx context.Context, s *udpport.Stream) {
	if receive := n.client.ServeStream(ctx, s, client.StreamInfo{Transport: "udp", Send: s.SendDatagram}); receive != nil {
		s.OnDatagram(receive)
	}
}

package server

import (
	"context"
	"net"

	"github.com/trunkline-edge/trunkline/server/certs"
)

// initTLS creates the TLS configuration that all listeners share.
func (n *node) initTLS() (err error) {
	s := n.cfg
	var acme *certs.ACME
	if len(s.ACMEDomain) > 0 {
		cfg := certs.ACMEConfig{
			Email: s.ACMEEmail, Domains: s.ACMEDomain, Server: s.ACMEServer, Zone: s.zone(), Table: n.cluster, Log: n.log,
			TLSAddr: n.sockets.addr("client"),
		}
		if list := n.sockets.tcp["http"]; len(list) > 0 {
			cfg.HTTPAddr = list[0].Addr().String()
		}
		if acme, err = certs.NewACME(cfg); err != nil {
			return err
		}
	}
	if n.certs = certs.NewSet(n.cert, acme); s.TLS != "off" {
		n.tls = n.certs.Config
	}
	return nil
}

// startCertificates starts reloading and renewing certificates. It returns once the stored certificates are in use.
func (n *node) startCertificates(ctx context.Context) error {
	run, acme := n.components, n.certs.ACME
	run.start(ctx, "certificate files", func(ctx context.Context) error { return n.certs.Run(ctx, n.cluster.Secrets()) })
	if acme == nil {
		return nil
	}
	run.start(ctx, "certificates", acme.Run)
	startEach(ctx, run, "acme http", n.sockets.tcp["http"], func(ctx context.Context, ln net.Listener) error {
		return serveShortRequests(ctx, ln, acme.Handler(), maxACMEConns, n.log)
	})
	return acme.WaitLoaded(ctx)
}

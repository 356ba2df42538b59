package server

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/server/certs"
)

// initTLS creates the TLS configuration that all listeners share.
func (n *node) initTLS() (err error) {
	s := n.cfg
	if len(s.ACMEDomain) > 0 {
		cfg := certs.ACMEConfig{
			Email: s.ACMEEmail, Domains: s.ACMEDomain, Server: s.ACMEServer, Zone: s.zone(), Table: n.cluster, Log: n.log,
			TLSAddr: n.sockets.addr("client"),
		}
		if list := n.sockets.tcp["http"]; len(list) > 0 {
			cfg.HTTPAddr = list[0].Addr().String()
		}
		if n.acme, err = certs.NewACME(cfg); err != nil {
			return err
		}
	}
	if n.cert == nil && n.acme == nil {
		return nil
	}
	n.quicTLS = certs.ServerConfig(n.cert, n.acme)
	n.tickets.Configure(n.quicTLS)
	if s.TLS != "off" {
		n.tls = n.quicTLS
	}
	return nil
}

// startCertificates starts reloading and renewing certificates. It returns once the stored certificates are in use.
func (n *node) startCertificates(ctx context.Context) error {
	run := n.components
	if files, ok := n.cert.(certs.Files); ok {
		for _, file := range files {
			run.start(ctx, "certificate files", func(ctx context.Context) error {
				ticker := time.NewTicker(certs.PollInterval)
				defer ticker.Stop()
				return file.Run(ctx, ticker.C)
			})
		}
	}
	if n.acme == nil {
		return nil
	}
	run.start(ctx, "certificates", n.acme.Run)
	for _, ln := range n.sockets.tcp["http"] {
		run.start(ctx, "acme http", func(ctx context.Context) error { return n.serveShortRequests(ctx, ln, n.acme.Handler(), maxACMEConns) })
	}
	return n.acme.WaitLoaded(ctx)
}

func (n *node) certificates() (list []certs.Info) {
	if files, ok := n.cert.(certs.Files); ok {
		list = files.Certificates()
	}
	if n.acme != nil {
		list = append(list, n.acme.Certificates()...)
	}
	return list
}

// certificateHash returns the hash that browsers need to trust the dev certificate. It returns "" for other certificates.
func (n *node) certificateHash() (string, error) {
	if own, ok := n.cert.(*certs.DevCA); ok {
		return own.Hash()
	}
	return "", nil
}

// syncTicketKeys updates the TLS session ticket keys whenever the cluster secrets change.
func (n *node) syncTicketKeys(ctx context.Context) error {
	keys := n.cluster.Secrets()
	for {
		changed := keys.Changed()
		n.tickets.SetKeys(keys.TicketKeys())
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

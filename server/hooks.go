package server

import (
	"context"
	"net"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/server/adminapi"
)

// hooks are the points at which a development node differs from a production node, in the order of their calls. The
// implementations are [dev.Node] and production.
type hooks interface {
	ConfigureCluster(*cluster.Config)
	ConfigureAdmin(*adminapi.Node)
	PlainAdminListener(net.Listener) net.Listener
	ConfigureRouter(*edge.Config, *edge.Deps)
	WrapTokens(entrance.Tokens) entrance.Tokens
	ConfigureAPI(*api.Config)
	ConfigureClients(*client.Config, *client.Deps)
	Joined(context.Context) error
	AdoptsAnyStore() bool
	Up()
}

type production struct{ cfg *Config }

func (p production) ConfigureCluster(cfg *cluster.Config) {
	for _, warning := range p.cfg.describePrivate("--public-addr", cfg.IPv4, cfg.IPv6) {
		cfg.Log.Warn(warning)
	}
}

func (production) ConfigureAdmin(*adminapi.Node)                   {}
func (production) PlainAdminListener(ln net.Listener) net.Listener { return ln }
func (production) ConfigureRouter(*edge.Config, *edge.Deps)        {}
func (production) WrapTokens(t entrance.Tokens) entrance.Tokens    { return t }
func (production) ConfigureAPI(*api.Config)                        {}
func (production) ConfigureClients(*client.Config, *client.Deps)   {}
func (production) Joined(context.Context) error                    { return nil }
func (production) AdoptsAnyStore() bool                            { return false }
func (production) Up()                                             {}

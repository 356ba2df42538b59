package sdk

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/trunkline-edge/trunkline/internal/nodelist"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// nodeURL returns the URL of the node that a dial has reached.
func nodeURL(d dial.Result[dial.Transport]) string {
	u, err := url.Parse(d.Origin)
	if err != nil || !d.Learned {
		return d.Origin
	}
	u.Host = d.Remote.String()
	return u.String()
}

// blamesNode reports whether another node might accept a client whose handshake has failed with err.
func blamesNode(err error) bool {
	closed, ok := errors.AsType[*CloseError](err)
	return !ok || closed.Code.Reconnect() == wire.ReconnectElsewhere || closed.Code == wire.CodeTryLater
}

// mayBeAnotherCluster reports whether err is a final refusal that a cluster without this app would give. Such a cluster may have
// a learned address by now.
func (c *Client) mayBeAnotherCluster(err error) bool {
	closed, ok := errors.AsType[*CloseError](err)
	mayRenew := c.cfg.TokenSource != nil && !c.tokenRejected
	return ok && (closed.Code == wire.CodeUnknownApp || closed.Code == wire.CodeBadToken && !mayRenew)
}

// watchNodes asks the node for the addresses of the cluster.
func (c *Client) watchNodes(conn *connection, out *outbox) {
	c.nodes.Accepted()
	if conn.features&wire.FeatureNodes == 0 {
		c.nodes.Learn("", nil)
		return
	}
	out.sendControl(&wire.Frame{Type: wire.Nodes, Payload: nodelist.Append(nil, conn.remote)})
}

func (c *Client) handleNodes(conn *connection, f *wire.Frame) error {
	if conn.features&wire.FeatureNodes == 0 {
		return fmt.Errorf("read from node: unexpected %v frame", f.Type)
	}
	addrs, err := nodelist.Parse(f.Payload)
	if err != nil {
		return fmt.Errorf("read from node: %w", err)
	}
	c.nodes.Learn(conn.origin, addrs)
	conn.learned.Store(&addrs)
	return nil
}

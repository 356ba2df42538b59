package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/cluster/rpc"
)

// The calls between nodes that this package serves.
var (
	methodEnrol     = rpc.Raw{Name: "enrol", Anonymous: true}
	methodEnter     = rpc.Raw{Name: "enter"}
	methodKeys      = rpc.Raw{Name: "keys"}
	methodAuthority = rpc.Raw{Name: "authority"}
	methodGossip    = rpc.Raw{Name: "gossip"}
	methodPosition  = rpc.Raw{Name: "position"}

	methodPropose = rpc.Method[[]*proposal, []response]{Name: "propose"}
	methodRenew   = rpc.Method[renewRequest, uint64]{Name: "renew"}
	methodStatus  = rpc.Method[struct{}, NodeStatus]{Name: "status"}
	methodRemove  = rpc.Method[removeRequest, struct{}]{Name: "remove"}
)

// Error codes of these calls.
const (
	codeNotLeader rpc.Code = "not-leader"     // the call had no effect, because another node leads
	codeDenied    rpc.Code = "denied"         // the caller lacks permission
	codeLeaseOver rpc.Code = "lease-expired"  // the caller's node lease has ended
	codeUnable    rpc.Code = "unable"         // this node cannot serve the request
	codeNoNode    rpc.Code = "unknown-node"   // no node has that name
	codeRevoked   rpc.Code = "revoked"        // the caller was revoked
	codeCopy      rpc.Code = "duplicate-node" // the caller uses a copy of a running node's data directory
)

var errBadCall = rpc.ErrBadRequest

func coded(code rpc.Code, format string, args ...any) *rpc.Error {
	return &rpc.Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

func isCode(err error, code rpc.Code) bool {
	var e *rpc.Error
	return errors.As(err, &e) && e.Code == code
}

// handlers returns the handlers of this package, followed by Config.Handlers, which override them.
func (n *Node) handlers() []rpc.Handler {
	all := []rpc.Handler{
		methodEnrol.Handler(n.takeEnrolment),
		methodEnter.Handler(n.takeEntry),
		methodPropose.Handler(n.leader.handlePropose),
		methodRenew.Handler(n.leader.handleRenew),
		methodKeys.Handler(n.takeKeys),
		methodStatus.Handler(n.handleStatus),
		methodRemove.Handler(n.leader.handleRemove),
		methodAuthority.Handler(n.takeAuthority),
		methodGossip.Handler(n.takeGossip),
		methodPosition.Handler(n.takePosition),
	}
	return append(all, n.cfg.Handlers...)
}

func appendU64(dst []byte, v uint64) []byte { return binary.BigEndian.AppendUint64(dst, v) }

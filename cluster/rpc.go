package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/wire"
)

// RPC methods that this package serves.
var (
	methodJoin    = rpc.Method[joinRequest, joinResponse]{Name: "join", Join: true}
	methodKeys    = rpc.Method[keysRequest, []trust.KeyInfo]{Name: "keys"}
	methodPropose = rpc.Raw{Name: "propose"}
	methodRenew   = rpc.Method[renewRequest, uint64]{Name: "renew"}
	methodStatus  = rpc.Method[struct{}, NodeStatus]{Name: "status"}
	methodReach   = rpc.Method[struct{}, []string]{Name: "reach"}
	methodSilence = rpc.Method[uint64, time.Duration]{Name: "silence"}
	methodRemove  = rpc.Method[removeRequest, struct{}]{Name: "remove"}

	methodCallback = rpc.Method[wire.LeaseID, string]{Name: "callback"}
)

// Error codes that this package's RPC handlers return.
const (
	codeNotLeader     rpc.Code = "not-leader"     // the call reached no leader and had no effect
	codeDenied        rpc.Code = "denied"         // the caller lacks permission
	codeLeaseOver     rpc.Code = "lease-expired"  // the caller's node lease has ended
	codeUnavailable   rpc.Code = "unable"         // this node cannot serve the request
	codeNoNode        rpc.Code = "unknown-node"   // the request names an unknown node
	codeRevoked       rpc.Code = "revoked"        // the caller was revoked
	codeDuplicateNode rpc.Code = "duplicate-node" // the caller uses a copy of a running node's data directory
	codeNameTaken     rpc.Code = "name-taken"     // a live node with another key has the caller's ID
	codeRemoved       rpc.Code = "removed"        // the caller's replica was removed
	codeBadInvite     rpc.Code = "invalid-invite" // the caller's invite is used or expired
	codeOtherCluster  rpc.Code = "other-cluster"  // the caller belongs to another cluster
)

func rpcErrorf(code rpc.Code, format string, args ...any) *rpc.Error {
	return &rpc.Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// codeOf returns the RPC error code of err, or "" if err is not an RPC error.
func codeOf(err error) rpc.Code {
	if e, ok := errors.AsType[*rpc.Error](err); ok {
		return e.Code
	}
	return ""
}

package stores

import (
	"context"

	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/wire"
)

// A copy of a store without the file store/id looks like the original after a clean-up. Once the copy is adopted, the original looks
// like an old copy. So all nodes remember which store an adoption has replaced, and a rollback to that store needs no proof.

var methodReplaced = rpc.Method[replacement, struct{}]{Name: "store-replaced"}

// replacement records that a Watcher has switched an app from the store Former to the store By.
type replacement struct {
	App        wire.AppID
	Former, By wire.StoreID
}

// Handlers returns the RPC handler by which this node learns that a node has replaced an app's store. It keeps each app's last replacement.
func (w *Watcher) Handlers() []rpc.Handler {
	return []rpc.Handler{methodReplaced.Action(func(_ context.Context, r replacement) error {
		w.replacements.Store(r.App, r)
		return nil
	})}
}

// announce tells all nodes that an app's store has been replaced by another, and ignores those that do not answer within answerTimeout. A
// rollback to the former store through such a node needs 'trunkline apps adopt-store'.
func (w *Watcher) announce(ctx context.Context, r replacement) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	peers.CallAll(ctx, w.Cluster.Nodes(), methodReplaced, r)
}

func (w *Watcher) replacementOf(app wire.AppID) replacement {
	value, _ := w.replacements.Load(app)
	r, _ := value.(replacement)
	return r
}

func (w *Watcher) forgetDeletedApps() {
	for app := range w.replacements.Range {
		if _, exists := w.Cluster.Table().App(app.(wire.AppID)); !exists {
			w.replacements.Delete(app)
		}
	}
}

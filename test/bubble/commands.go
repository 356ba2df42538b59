package bubble

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// drainPace is the time between two steps of `trunkline drain`.
const drainPace = 100 * time.Millisecond

// CLI implements harness.Runner. No test can import the commands of trunkline, so it imitates those that the fault scenarios use,
// with calls of the admin API. The drains are simpler than the real ones, which test/node checks. Only keygen has an output.
func (r *runner) CLI(args []string) (output []byte, err error) {
	ctx, api := r.t.Context(), r.node.AdminAPI()
	flag := func(name string) string {
		if i := slices.Index(args, name); i >= 0 {
			return args[i+1]
		}
		return ""
	}
	app, cancel := flag("--app"), slices.Contains(args, "--cancel")

	switch verb := args[0]; {
	case verb == "keygen":
		return trust.Generate(args[1])
	case verb == "leave":
		_, err = api.Leave(ctx)
	case verb == "force-remove":
		_, err = api.ForceRemove(ctx, args[len(args)-1])
	case verb == "revoke":
		_, err = api.Revoke(ctx, args[len(args)-1])
	case verb == "recover":
		_, err = cluster.Recover(cluster.RecoverConfig{DataDir: r.currentDataDir(), Apply: true})
	case verb == "snapshot" && args[1] == "restore":
		err = r.restoreSnapshot(args[2])
	case verb == "rooms" && args[1] == "move":
		_, err = api.MoveRoom(ctx, app, args[2], admin.MoveRequest{To: flag("--to")})
	case verb == "apps" && flag("--without-quorum") != "":
		_, err = api.SetApp(ctx, args[2], admin.SettingsChange{WithoutQuorum: new(flag("--without-quorum"))})
	case verb == "drain" && app != "":
		err = r.drainBackend(ctx, app, admin.DrainRequest{Backend: args[1], Cancel: cancel})
	case verb == "drain" && cancel:
		_, err = api.DrainNode(ctx, args[1], admin.NodeDrainRequest{Cancel: true})
	case verb == "drain" && slices.Contains(args, "--force"):
		err = r.drainNode(ctx, args[1])
	default:
		err = fmt.Errorf("the command %q needs the binary; run this test with processes", args)
	}
	return nil, err
}

func (r *runner) restoreSnapshot(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	cfg := cluster.RestoreConfig{DataDir: r.currentDataDir(), NodeID: r.node.Name, KeyFile: r.node.KeyFile}
	_, err = cluster.RestoreSnapshot(cfg, bytes.NewReader(data))
	return err
}

func (r *runner) drainBackend(ctx context.Context, app string, req admin.DrainRequest) error {
	api := r.node.AdminAPI()
	backend, err := api.Drain(ctx, app, req)
	if err != nil || req.Cancel {
		return err
	}
	for _, room := range r.node.Rooms(harness.App{ID: app}) {
		if room.Backend != backend.ID {
			continue
		}
		if _, err := api.MoveRoom(ctx, app, room.Room, admin.MoveRequest{From: backend.ID, Cause: "drain"}); err != nil {
			return err
		}
		time.Sleep(drainPace) // as the command does
	}
	return nil
}

// drainNode redirects the node's clients and tunnels, and then closes those that cannot be redirected.
func (r *runner) drainNode(ctx context.Context, name string) (err error) {
	var left admin.NodeDrain
	step := func(req admin.NodeDrainRequest) {
		if err == nil {
			left, err = r.node.AdminAPI().DrainNode(ctx, name, req)
		}
		time.Sleep(drainPace) // as the command does
	}
	step(admin.NodeDrainRequest{})

	for _, force := range []bool{false, true} {
		harness.Poll(harness.Timeout, func() bool {
			step(admin.NodeDrainRequest{Clients: 500, Force: force})
			return err != nil || left.SDKClients == 0 && (!force || left.OtherClients == 0)
		})
		for _, tunnel := range left.Tunnels {
			step(admin.NodeDrainRequest{Backend: tunnel.Backend, Force: force})
		}
	}
	if err == nil && left.SDKClients+left.OtherClients+len(left.Tunnels) > 0 {
		err = fmt.Errorf("drain node %s: clients or tunnels remain: %+v", name, left)
	}
	return err
}

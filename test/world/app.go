package world

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/process"
	"github.com/trunkline-edge/trunkline/wire"
)

// The SDKs in which the game's backend is written.
const (
	Go         = "go"
	JavaScript = "js"
)

// BackendCommand is the argument with which a World starts the current executable as a backend. That must then call [RunBackend].
const BackendCommand = "world-backend"

// App is one app that runs the game. Its backends share a folder as their store, which no distance separates from them.
type App struct {
	ID string

	world         *World
	secret, store string
}

// Backend is a backend process. It has the name of its region, and knows only that region's node.
type Backend struct{ *process.Process }

// NewApp creates an app without backends.
func (w *World) NewApp(ctx context.Context) (*App, error) {
	secret := rand.Text() + rand.Text()
	a := &App{ID: wire.AppIDOf(secret).String(), world: w, secret: secret}
	a.store = filepath.Join(w.dir, a.ID)
	if err := os.Mkdir(a.store, 0o700); err != nil {
		return nil, err
	}
	_, err := w.FRA.Node.Admin.CreateApp(ctx, admin.CreateAppRequest{Secret: secret})
	if err != nil {
		return nil, err
	}
	return a, a.waitForNodes(ctx, "the app", func(n *Node) error {
		apps, err := n.Admin.Apps(ctx)
		if err == nil && !slices.ContainsFunc(apps, func(app admin.App) bool { return app.ID == a.ID }) {
			return errors.New("the node does not list it")
		}
		return err
	})
}

// StartBackend starts a backend, and waits until every node knows it.
func (a *App) StartBackend(ctx context.Context, r *Region, sdk string) (Backend, error) {
	config, err := json.Marshal(backendConfig{
		Name: r.Name, Node: r.Node.host.Addr.String() + ":7147", Secret: a.secret, Store: a.store, CertFile: a.world.certFile,
	})
	if err != nil {
		return Backend{}, err
	}
	c := process.Command{Name: "backend in " + r.Name, Env: []string{configVariable + "=" + string(config)}, WaitReady: true}
	if sdk == JavaScript {
		c.Path, c.Args = "node", []string{a.world.config.Script}
		c.Env = append(c.Env, "NODE_EXTRA_CA_CERTS="+a.world.certFile)
	} else {
		c.Args = []string{BackendCommand}
		c.Path, err = os.Executable()
		if err != nil {
			return Backend{}, err
		}
	}
	p, err := a.world.startOn(ctx, r.backends, c)
	if err != nil {
		return Backend{}, err
	}
	return Backend{p}, a.waitForNodes(ctx, c.Name, func(n *Node) error { return a.CheckAtHome(ctx, n, r) })
}

// CheckAtHome returns an error unless a node lists the backend of a region with that region and its node.
func (a *App) CheckAtHome(ctx context.Context, asked *Node, r *Region) error {
	backends, err := asked.Admin.Backends(ctx, a.ID)
	atHome := func(b admin.Backend) bool { return b.BackendName == r.Name && b.NodeID == r.Name && b.Region == r.Name }
	if err == nil && !slices.ContainsFunc(backends, atHome) {
		err = fmt.Errorf("the backend of %s is not at its node: %+v", r.Name, backends)
	}
	return err
}

func (a *App) waitForNodes(ctx context.Context, what string, check func(*Node) error) error {
	for _, r := range a.world.Regions() {
		if err := WaitFor(ctx, what+" at "+r.Name, func() error { return check(r.Node) }); err != nil {
			return err
		}
	}
	return nil
}

// HasPrinted reports whether the backend's latest output has a line with the event, "released" or "alarm", and the room's ID.
func (b Backend) HasPrinted(event, room string) bool {
	return strings.Contains(b.Tail(), event+" "+room+"\n")
}

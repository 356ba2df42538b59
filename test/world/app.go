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
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/wire"
)

// The SDKs in which the game's backend is written.
const (
	Go         = "go"
	JavaScript = "js"
)

// BackendCommand is the argument with which a World starts the current executable as a backend. That must then call [RunBackend].
const BackendCommand = "world-backend"

// NoStore is the App.Store of backends that save nothing.
const NoStore = ""

// App is one app that runs the game.
type App struct {
	ID string
	// Store is the store of the backends that start next. At first it is a folder, which no distance separates from them. A caller may
	// replace it with NoStore, or with the result of [World.Postgres].
	Store string

	world  *World
	secret string
}

// Backend is a backend process. It is given the address of only one node.
type Backend struct{ *subprocess.Process }

// NewApp creates an app without backends.
func (w *World) NewApp(ctx context.Context) (*App, error) {
	secret := rand.Text() + rand.Text()
	a := &App{ID: wire.AppIDOf(secret).String(), world: w, secret: secret}
	a.Store = filepath.Join(w.dir, a.ID)
	if err := os.Mkdir(a.Store, 0o700); err != nil {
		return nil, err
	}
	guests := admin.Settings{PinnedLogin: json.RawMessage(`{"anonymous":true,"nickname":true}`)}
	_, err := w.FRA.Node.Admin.CreateApp(ctx, admin.CreateAppRequest{Secret: secret, Settings: guests})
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

// StartBackend starts a backend with the name of its region, and waits until every region knows it.
func (a *App) StartBackend(ctx context.Context, r *Region, sdk string) (Backend, error) {
	return a.StartBackendAt(ctx, r.Node, r.Name, sdk)
}

// StartBackendAt is like StartBackend, with a choice of the node and the name.
func (a *App) StartBackendAt(ctx context.Context, node *Node, name, sdk string) (Backend, error) {
	config, err := json.Marshal(backendConfig{
		Name: name, Node: node.host.Addr.String() + ":7147", App: a.ID, Secret: a.secret, Store: a.Store, PoolSize: PoolSize,
		CertFile: a.world.certFile,
	})
	if err != nil {
		return Backend{}, err
	}
	c := subprocess.Command{Name: "backend " + name, Env: []string{configVariable + "=" + string(config)}, WaitReady: true}
	scripts := map[string]string{JavaScript: a.world.config.Script, TypedRooms: a.world.scriptNamed("typed-backend.mjs")}
	if script, isJavaScript := scripts[sdk]; isJavaScript {
		c.Path, c.Args = "node", []string{script}
		c.Env = append(c.Env, "NODE_EXTRA_CA_CERTS="+a.world.certFile)
	} else {
		c.Args = []string{BackendCommand}
		c.Path, err = os.Executable()
		if err != nil {
			return Backend{}, err
		}
	}
	p, err := a.world.startOn(ctx, a.world.net.Host("backends-"+node.host.Region), c)
	if err != nil {
		return Backend{}, err
	}
	return Backend{p}, a.waitForNodes(ctx, c.Name, func(n *Node) error { return a.checkAt(ctx, n, name, node) })
}

// CheckAtHome returns an error unless a node lists the backend of a region with that region and its node.
func (a *App) CheckAtHome(ctx context.Context, asked *Node, r *Region) error {
	return a.checkAt(ctx, asked, r.Name, r.Node)
}

func (a *App) checkAt(ctx context.Context, asked *Node, name string, node *Node) error {
	backends, err := asked.Admin.Backends(ctx, a.ID)
	atHome := func(b admin.Backend) bool {
		return b.BackendName == name && b.NodeID == node.Name && b.Region == node.host.Region
	}
	if err == nil && !slices.ContainsFunc(backends, atHome) {
		err = fmt.Errorf("the backend %s is not at its node: %+v", name, backends)
	}
	return err
}

// Move asks a region's node to move a room to the backend with the given name, and waits until that has loaded it.
func (a *App) Move(ctx context.Context, r *Region, room, to string) error {
	_, err := r.Node.Admin.MoveRoom(ctx, a.ID, room, admin.MoveRequest{To: to})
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

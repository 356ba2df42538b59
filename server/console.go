package server

import (
	"cmp"
	"context"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/console"
	"github.com/trunkline-edge/trunkline/sdk/js"
	"github.com/trunkline-edge/trunkline/wire"
)

// appRoutes are the endpoints that accept an app's secret. Each handler must restrict itself to {app} or to ?app=.
var appRoutes = []string{
	"GET /v1/viewer",
	"GET /v1/backends",
	"GET /v1/rooms",
	"GET /v1/rooms/{room}",
	"DELETE /v1/rooms/{room}",
	"GET /v1/rooms/{room}/why",
	"GET /v1/rooms/{room}/sessions",
	"DELETE /v1/rooms/{room}/sessions/{id}",
	"GET /v1/disconnects",
	"GET /v1/usage",
	"GET /v1/events",
	"POST /v1/apps/{app}/tokens",
	"GET /v1/apps/{app}/scaling",
	"GET /v1/apps/{app}/bans",
	"POST /v1/apps/{app}/bans",
	"DELETE /v1/apps/{app}/bans",
	"GET /v1/apps/{app}/users",
	"DELETE /v1/apps/{app}/users",
}

func readConsoleFiles() (map[string][]byte, error) {
	files := map[string][]byte{"trunkline.js": js.Client()}
	return files, fs.WalkDir(console.Files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name], err = console.Files.ReadFile(name)
		}
		return err
	})
}

// appBySecret accepts an unlisted app only if it is in the table. With --apps open, any text would otherwise be a valid secret.
func (n *node) appBySecret(fingerprint wire.AppID) (wire.AppID, bool) {
	table := n.cluster.Table()
	if id, ok := table.AppBySecret(fingerprint); ok {
		return id, true
	}
	app, ok := table.App(fingerprint)
	return app.ID, ok && !app.Listed && n.cfg.Apps == "open"
}

func (n *node) getViewer(r *http.Request) (any, error) {
	ids, err := n.selectedApps(r)
	if err != nil {
		return nil, err
	}
	caller := admin.CallerOf(r)
	viewer := admin.Viewer{
		Role: admin.RoleApp, LoggedIn: caller.LoggedIn, ReadOnly: caller.ReadOnly, NodeID: n.cfg.NodeID, Apps: []admin.ViewerApp{},
		ClientURL: n.playgroundURL(r), Dev: n.dev != nil,
	}
	if caller.App == "" {
		viewer.Role = admin.RoleOperator
		viewer.DevActions = n.dev != nil && n.dev.HasBots()
	}
	for _, id := range ids {
		app, _ := n.cluster.Table().App(id)
		name := app.Settings.Name
		if id == wire.AppIDOf(DevSecret) {
			name = cmp.Or(name, "dev")
		}
		viewer.Apps = append(viewer.Apps, admin.ViewerApp{ID: id.String(), Name: name})
	}
	return viewer, nil
}

// playgroundURL returns the URL at which the browser that sent r can reach the client port.
func (n *node) playgroundURL(r *http.Request) string {
	if n.cfg.PublicURL != "" {
		return strings.TrimSuffix(n.cfg.PublicURL, "/")
	}
	listener, _ := netip.ParseAddrPort(n.sockets.addr("client")) // a bound address is always valid
	scheme, host, port := "http://", (&url.URL{Host: r.Host}).Hostname(), portOf(n.sockets.addr("client"))
	if host == "::1" {
		host = "localhost" // a content security policy cannot name an IPv6 address
	}
	onLoopback := host == "localhost" || net.ParseIP(host).IsLoopback()
	if n.cfg.TLS == "on" || n.cfg.TLS == "both" && !onLoopback {
		scheme = "https://"
	}
	switch ip := listener.Addr(); {
	case !onLoopback:
	case scheme == "https://" && len(n.cfg.ACMEDomain) > 0:
		host = strings.Replace(n.cfg.ACMEDomain[0], "*", n.cfg.Region, 1)
	case ip.Is4() && !ip.IsUnspecified() && ip.String() != "127.0.0.1":
		host = ip.String()
	}
	return scheme + net.JoinHostPort(host, port)
}

func (n *node) nextLive(ctx context.Context, app string, after time.Time) (admin.Live, error) {
	if n.joined.Load() == nil {
		return admin.Live{}, admin.Unavailable.Errorf("%v; retry or use another node", errStarting)
	}
	if _, err := parseHexID("app ID", app); app != "" && err != nil {
		return admin.Live{}, err
	}
	return n.live.Next(ctx, app, after)
}

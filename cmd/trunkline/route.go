package main

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/server"
)

type routeCommand struct {
	Set    routeSetCommand    `cmd:"" help:"Give an app a host name, or replace all settings of that host."`
	List   routeListCommand   `cmd:"" help:"List the hosts of apps, with the state of their certificates."`
	Delete routeDeleteCommand `cmd:"" help:"Take a host name from an app. Open connections continue."`
}

type routeHostArg struct {
	Host string `arg:"" help:"Host name, such as docs.example.com. A wildcard, such as '*.notes.example.com', gives each room a host of its own."`
}

type routeSetCommand struct {
	appFlags
	routeHostArg
	server.RouteFlags
}

func (c *routeSetCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	host, hostErr := hostroute.ParseRouteHost(c.Host) // an invalid host is left for the node to report
	_, isWildcard := hostroute.CutWildcard(host)
	isExactHost := hostErr == nil && !isWildcard
	if isExactHost && len(c.Rules()) == 0 && c.DefaultRoom == "" {
		return usageErrorf("missing --room; say where requests name their room, as in --room 'path:/{room}', query:room or header:X-Room")
	}

	warnOfOpenedPaths := checkLastExclusiveRoute(ctx, w, client, app, host)
	route, err := client.SetRoute(ctx, app, admin.RouteRequest{
		Host: c.Host, Rules: c.Rules(), DefaultRoom: c.DefaultRoom, Login: c.Login, Exclusive: c.Exclusive, FrameAncestors: c.Origins(),
	})
	if err != nil {
		return err
	}

	// The warnings are deferred, so that they appear below the result.
	defer warnOfMissingCertificate(w, route)
	needsRoomTokens := strings.HasPrefix(route.Host, "*.") && route.Login == admin.LoginToken
	if needsRoomTokens {
		defer warnOfOtherRoutes(ctx, w, client, app)
	}
	defer warnOfOpenRooms(w, route)
	if !route.Exclusive {
		defer warnOfOpenedPaths()
	}

	return c.print(w, route, func(t io.Writer) {
		writeRow(t, "host", route.Host)
		writeRow(t, "room", orDash(strings.Join(route.Rules, " ")))
		writeRow(t, "default room", orDash(route.DefaultRoom))
		writeRow(t, "login", route.Login)
		writeRow(t, "exclusive", yesNo(route.Exclusive))
		if len(route.FrameAncestors) > 0 {
			writeRow(t, "frame ancestors", strings.Join(route.FrameAncestors, " "))
		}
		writeRow(t, "certificate", route.Certificate)
		if needsRoomTokens {
			writeRow(t, "The app's clients now need a token for one room, except at its other routes. Guests cannot create its rooms.")
		}
		if route.Certificate == admin.CertificatePending && route.Advice == "" {
			writeRow(t, "The order needs a DNS record that leads the host to the nodes. If you add one later, repeat this command to order at once.")
		}
	})
}

// checkLastExclusiveRoute must precede a change to a host's route. It returns a function to call if the change leaves the host without
// --exclusive, which warns if no other route keeps /room/ and /agent/ closed.
func checkLastExclusiveRoute(ctx context.Context, w *cli, client *admin.Client, app appID, host string) (warn func()) {
	list, err := client.Routes(ctx, app)
	exclusive := slices.DeleteFunc(list.Routes, func(r admin.HostRoute) bool { return !r.Exclusive })
	return func() {
		switch {
		case err != nil:
			w.warn("cannot check whether the app still has an exclusive route; run 'trunkline apps route list': " + err.Error())
		case len(exclusive) == 1 && exclusive[0].Host == host:
			w.warn(host + " was the app's only exclusive route, so /room/ and /agent/ are now open to its clients; " +
				"to close them, set a route with --exclusive")
		}
	}
}

// warnOfOtherRoutes warns of each route of the app that still opens its rooms, although a wildcard route now gives each room its own host.
func warnOfOtherRoutes(ctx context.Context, w *cli, client *admin.Client, app appID) {
	list, err := client.Routes(ctx, app)
	if err != nil {
		w.warn("cannot check whether the app's other routes open its rooms; run 'trunkline apps route list': " + err.Error())
	}
	for _, route := range list.Routes {
		warnOfOpenRooms(w, route)
	}
}

func warnOfOpenRooms(w *cli, route admin.HostRoute) {
	if route.Warning != "" {
		w.warn(route.Warning)
	}
}

func warnOfMissingCertificate(w *cli, route admin.HostRoute) {
	switch {
	case route.Certificate == admin.CertificateMissing:
		advice := cmp.Or(route.Advice, "add one with --tls-cert on every node, or see docs/operations/network.md#tls-certificates")
		w.warn("no certificate covers " + route.Host + ", so its TLS clients will fail; " + advice)
	case route.Advice != "":
		w.warn("the certificate of " + route.Host + " is not issued yet; " + route.Advice + "; after a change in DNS, set the route again")
	}
}

type routeListCommand struct {
	queryFlags
	appSecretFlag
	App string `arg:"" optional:"" help:"Name, ID or ID prefix of the app. Default: all apps."`
}

func (c *routeListCommand) selectedApp() string { return c.App }

func (c *routeListCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID, names appNames) error {
	list, err := client.Routes(ctx, app)
	for _, r := range list.Routes {
		warnOfMissingCertificate(w, r)
		warnOfOpenRooms(w, r)
	}
	return c.printResult(w, list, err, func(t io.Writer) {
		hasFrames := slices.ContainsFunc(list.Routes, func(r admin.HostRoute) bool { return len(r.FrameAncestors) > 0 })
		writeRowAndMore(t, hasFrames, "HOST", "APP", "ROOM", "DEFAULT ROOM", "LOGIN", "CERTIFICATE", "EXCLUSIVE", "FRAME ANCESTORS")
		for _, r := range list.Routes {
			writeRowAndMore(t, hasFrames, r.Host, names(r.App), orDash(strings.Join(r.Rules, " ")), orDash(r.DefaultRoom), r.Login,
				r.Certificate, yesNo(r.Exclusive), orDash(strings.Join(r.FrameAncestors, " ")))
		}
	})
}

type routeDeleteCommand struct {
	appFlags
	routeHostArg
}

func (c *routeDeleteCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	host, _ := hostroute.ParseRouteHost(c.Host) // an invalid host is left for the node to report
	warnOfOpenedPaths := checkLastExclusiveRoute(ctx, w, client, app, host)
	err := client.DeleteRoute(ctx, app, c.Host)
	if err == nil {
		defer warnOfOpenedPaths()
	}
	return c.printResult(w, map[string]string{"appId": app, "deleted": c.Host}, err, func(t io.Writer) { writeRow(t, "deleted", c.Host) })
}

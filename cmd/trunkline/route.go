package main

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/server"
)

type routeCommand struct {
	Set    routeSetCommand    `cmd:"" help:"Give an app a host name, or change that host's settings. Omitted flags keep their values."`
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

// applyTo returns the route with the values of the given flags.
func (c *routeSetCommand) applyTo(route admin.RouteRequest, given []string) admin.RouteRequest {
	route.Host = c.Host
	for _, flag := range given {
		switch flag {
		case "room":
			route.Rules = append([]string{}, c.Rules()...) // nil would count as omitted
		case "default-room":
			route.DefaultRoom = c.DefaultRoom
		case "login":
			route.Login = c.Login
		case "exclusive":
			route.Exclusive = c.Exclusive
			route.NotExclusive = !c.Exclusive
		case "frame-ancestors":
			route.FrameAncestors = c.Origins()
		}
	}
	return route
}

// splitRoutes returns an app's route for a host, which is the zero value if there is none, and its other routes.
func splitRoutes(ctx context.Context, client *admin.Client, app appID, host string) (own admin.RouteRequest, others []admin.RouteRequest, err error) {
	list, err := client.Routes(ctx, app)
	for _, route := range list.Routes {
		if route.Host == host {
			own = route.RouteRequest
		} else {
			others = append(others, route.RouteRequest)
		}
	}
	return own, others, err
}

func isExclusive(r admin.RouteRequest) bool { return r.Exclusive }

func needsRoomTokens(r admin.RouteRequest) bool {
	return strings.HasPrefix(r.Host, "*.") && r.Login == admin.LoginToken
}

func (c *routeSetCommand) Run(ctx context.Context, k *kong.Context, w *cli, client *admin.Client, app appID) error {
	host, hostErr := hostroute.ParseRouteHost(c.Host) // an invalid host is left for the node to report
	current, _, err := splitRoutes(ctx, client, app, host)
	if err != nil {
		return err
	}
	req := c.applyTo(current, givenFlags(k))

	_, isWildcard := hostroute.CutWildcard(host)
	isExactHost := hostErr == nil && !isWildcard
	if isExactHost && len(req.Rules) == 0 && req.DefaultRoom == "" {
		return usageErrorf("missing --room; say where requests name their room, as in --room 'path:/{room}', query:room or header:X-Room")
	}

	route, err := client.SetRoute(ctx, app, req)
	if err != nil {
		return err
	}

	// The warnings are deferred, so that they appear below the result.
	defer warnOfMissingCertificate(w, route)
	if needsRoomTokens(route.RouteRequest) {
		defer warnOfOtherRoutes(ctx, w, client, app)
	}
	defer warnOfOpenRooms(w, route)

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
		if needsRoomTokens(route.RouteRequest) {
			writeRow(t, "The app's clients now need a token for one room, except at its other routes. Guests cannot create its rooms.")
		}
		if route.Certificate == admin.CertificatePending && route.Advice == "" {
			writeRow(t, "The order needs a DNS record that leads the host to the nodes. If you add one later, repeat this command to order at once.")
		}
	})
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
	confirmFlag
}

// describeOpenings says which restrictions of an app end with one of its routes, or returns "" if none does.
func describeOpenings(deleted admin.RouteRequest, others []admin.RouteRequest) string {
	var effects []string
	if isExclusive(deleted) && !slices.ContainsFunc(others, isExclusive) {
		effects = append(effects, "This opens /room/ and /agent/ to the app's clients, because no other route is exclusive.")
	}
	if needsRoomTokens(deleted) && !slices.ContainsFunc(others, needsRoomTokens) {
		effects = append(effects, "This lets tokens for the whole app, such as those of guests, into every room.")
	}
	return strings.Join(effects, " ")
}

func (c *routeDeleteCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	host, _ := hostroute.ParseRouteHost(c.Host) // an invalid host is left for the node to report
	route, others, err := splitRoutes(ctx, client, app, host)
	if err != nil {
		return err
	}
	if openings := describeOpenings(route, others); openings != "" {
		if err := c.confirm(w, openings, "open", "open"); err != nil {
			return err
		}
	}

	err = client.DeleteRoute(ctx, app, c.Host)
	return c.printResult(w, map[string]string{"appId": app, "deleted": c.Host}, err, func(t io.Writer) { writeRow(t, "deleted", c.Host) })
}

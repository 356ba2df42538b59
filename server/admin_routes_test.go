package server

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestRoutesGiveEachHostToOneApp(t *testing.T) {
	cfg := loopbackConfig()
	cfg.PublicURL = "https://Edge.Example.com:8443/prefix"
	n, c := startNodeWith(t, cfg)
	ctx, docs, chat := t.Context(), createApp(t, c, "docs"), createApp(t, c, "chat")
	set := func(app, host string) error {
		return errOf(c.SetRoute(ctx, app, admin.RouteRequest{Host: host, Rules: []string{"query:room"}}))
	}
	harness.Check(t, set(docs.ID, "https://Docs.Example.com./"))
	if r := n.hosts.Find("DOCS.example.com.:8443"); r == nil || r.App.String() != docs.ID || r.ServerLogin || r.SharedDomain != "" {
		t.Fatalf("found %+v", r)
	}
	for _, tc := range []struct {
		err    error
		status int
		text   string
	}{
		{set(chat.ID, "docs.example.com"), http.StatusConflict, "route delete"},
		{set(chat.ID, "example.com"), http.StatusConflict, "cookies"},
		{set(chat.ID, "eu.docs.example.com"), http.StatusConflict, "cookies"},
		{set(chat.ID, "edge.example.com."), http.StatusBadRequest, "--public-url"},
		{set(chat.ID, "127.0.0.1"), http.StatusBadRequest, "IP address"},
		{set(appB.String(), "b.example.com"), http.StatusNotFound, "apps create"},
		{errOf(c.SetRoute(ctx, chat.ID, admin.RouteRequest{Host: "b.example.com"})), http.StatusBadRequest, "needs a rule"},
		{errOf(c.SetRoute(ctx, chat.ID, admin.RouteRequest{Host: "b.example.com", DefaultRoom: "a", Login: "none"})), http.StatusBadRequest, "login"},
		{c.DeleteRoute(ctx, chat.ID, "docs.example.com"), http.StatusNotFound, "no route"},
	} {
		if f, ok := errors.AsType[*admin.Failure](tc.err); !ok || f.Status != tc.status || !strings.Contains(f.Message, tc.text) {
			t.Errorf("got %v, want status %d with %q", tc.err, tc.status, tc.text)
		}
	}

	harness.Check(t, set(chat.ID, "chat.example.com"))
	if got := n.hosts.Find("docs.example.com").ConfineCookie("s=1; Domain=example.com"); got != "s=1" {
		t.Errorf("beside another app, the cookie is %q", got)
	}
	if list, err := c.Routes(ctx, chat.ID); err != nil || len(list.Routes) != 1 || list.Routes[0].Host != "chat.example.com" {
		t.Errorf("listed %+v, %v", list, err)
	}
	harness.Check(t, c.DeleteApp(ctx, docs.ID))
	if apps, err := c.Apps(ctx); err != nil || n.hosts.Find("docs.example.com") != nil || !slices.Equal(apps[0].Hosts, []string{"chat.example.com"}) {
		t.Errorf("after the deletion, got %+v, %v", apps, err)
	}

	// A node with other flags may accept this node's name.
	harness.Check(t, n.cluster.PutRoute(ctx, placement.Route{Host: "edge.example.com", App: wire.AppIDOf(chat.Secret), DefaultRoom: "a"}))
	if n.hosts.Find("edge.example.com") != nil {
		t.Error("an app has the shared host")
	}
}

func TestNoRouteTakesANameOfTheCluster(t *testing.T) {
	cfg := &Config{NodeID: "n1.example.com", AdvertiseAddr: "in.example.com:7946", DNSZone: "Play.Example.com.", ACMEDomain: []string{"edge.example.com"}}
	own := cfg.ownNames(nil)
	for host, want := range map[string]bool{
		"n1.example.com": true, "in.example.com": true, "play.example.com": true, "eu.play.example.com": true, "edge.example.com": true,
		"example.com": false, "replay.example.com": false, "docs.edge.example.com": false,
		"*.example.com": true, "*.play.example.com": true, "*.com.play.example.com": true,
		"*.notes.play.example.com": false, "*.edge.example.com": false, "*.notes.example.com": false,
	} {
		if err := own.Check(host); (err != nil) != want {
			t.Errorf("%s: got %v", host, err)
		}
	}
}

func TestWildcardGivesEachRoomAHost(t *testing.T) {
	cfg := loopbackConfig()
	cfg.PublicURL = "https://edge.example.com:8443/prefix"
	n, c := startNodeWith(t, cfg)
	ctx, notes, chat := t.Context(), createApp(t, c, "notes"), createApp(t, c, "chat")
	set := func(app, host string, rules ...string) error {
		return errOf(c.SetRoute(ctx, app, admin.RouteRequest{Host: host, Rules: rules}))
	}
	route, err := c.SetRoute(ctx, notes.ID, admin.RouteRequest{Host: "*.Notes.example.com"})
	if err != nil || route.Host != "*.notes.example.com" || !slices.Equal(route.Rules, []string{"host"}) {
		t.Fatalf("got %+v, %v", route, err)
	}
	harness.Check(t, set(notes.ID, "www.notes.example.com", "query:room"))
	harness.Check(t, set(notes.ID, "*.us.notes.example.com", "host"))
	harness.Check(t, set(chat.ID, "chat.example.com", "query:room"))
	for _, tc := range []struct {
		err  error
		text string
	}{
		{set(chat.ID, "plan.notes.example.com", "query:room"), "cookies"},
		{set(chat.ID, "notes.example.com", "query:room"), "cookies"},
		{set(notes.ID, "*.chat.example.com"), "cookies"},
		{set(chat.ID, "*.example.com"), "--public-url"},
		{set(chat.ID, "*.b.example.com", "query:room"), "its only rule is host"},
		{set(chat.ID, "*.b.example.com", "host", "query:room"), "remove the other rules"},
		{set(chat.ID, "b.example.com", "host"), "'*.b.example.com'"},
		{errOf(c.SetRoute(ctx, chat.ID, admin.RouteRequest{Host: "*.b.example.com", DefaultRoom: "a"})), "default room"},
		{errOf(c.MintToken(ctx, notes.ID, admin.TokenRequest{Room: strings.Repeat("a", 65)})), "1 to 64 bytes"},
	} {
		if tc.err == nil || !strings.Contains(tc.err.Error(), tc.text) {
			t.Errorf("got %v, want %q", tc.err, tc.text)
		}
	}
	for header, want := range map[string]string{
		"plan.NOTES.example.com.:443": "*.notes.example.com", "a.b.notes.example.com": "*.notes.example.com",
		"www.notes.example.com": "www.notes.example.com", "us.notes.example.com": "*.notes.example.com",
		"plan.us.notes.example.com": "*.us.notes.example.com", "notes.example.com": "", "plan.xnotes.example.com": "",
	} {
		if r := n.hosts.Find(header); (r == nil) != (want == "") || r != nil && r.Host != want {
			t.Errorf("%s leads to %+v", header, r)
		}
	}
	if got := n.hosts.Find("chat.example.com").ConfineCookie("s=1; Domain=example.com"); got != "s=1" {
		t.Errorf("another app can send %q to the rooms' hosts", got)
	}
	app, err := wire.ParseAppID(notes.ID)
	harness.Check(t, err)
	capital, err := wire.RoomOf(app, "Plan")
	harness.Check(t, err)
	const rest = ".notes.example.com:8443/?token="
	for room, want := range map[string]string{"plan": "https://plan" + rest, "Plan": "https://" + capital.String() + rest, "": ""} {
		token, err := c.MintToken(ctx, notes.ID, admin.TokenRequest{Room: room})
		if err != nil || strings.TrimSuffix(token.Link, token.Token) != want {
			t.Errorf("room %q: got the link %q, %v", room, token.Link, err)
		}
	}
	harness.Check(t, c.DeleteRoute(ctx, notes.ID, "*.NOTES.example.com"))
	if n.hosts.Find("plan.notes.example.com") != nil {
		t.Error("a deleted wildcard is served")
	}
}

func TestOmittingAFieldLiftsNoRestrictionOfARoute(t *testing.T) {
	_, c := startNode(t)
	ctx, app := t.Context(), createApp(t, c, "docs").ID
	const host = "docs.example.com"
	rules := []string{"query:room"}
	harness.Check(t, errOf(c.SetRoute(ctx, app, admin.RouteRequest{Host: host, Rules: rules, Exclusive: true})))

	for want, req := range map[string]admin.RouteRequest{
		`missing "exclusive"`: {Host: "Docs.Example.com", Rules: rules, DefaultRoom: "site"},
		`missing "rules"`:     {Host: host, DefaultRoom: "site", Exclusive: true},
	} {
		if _, err := c.SetRoute(ctx, app, req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	list, err := c.Routes(ctx, app)
	harness.Check(t, err)
	if kept := list.Routes[0]; !kept.Exclusive || !slices.Equal(kept.Rules, rules) || kept.DefaultRoom != "" {
		t.Errorf("a rejected request changed the route to %+v", kept)
	}

	opened, err := c.SetRoute(ctx, app, admin.RouteRequest{Host: host, Rules: []string{}, DefaultRoom: "site", NotExclusive: true})
	if err != nil || opened.Exclusive || len(opened.Rules) > 0 {
		t.Errorf("an explicit reset gave %+v, %v", opened, err)
	}
	harness.Check(t, errOf(c.SetRoute(ctx, app, admin.RouteRequest{Host: host, DefaultRoom: "home"})))
}

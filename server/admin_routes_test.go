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
	} {
		if err := own.Check(host); (err != nil) != want {
			t.Errorf("%s: got %v", host, err)
		}
	}
}

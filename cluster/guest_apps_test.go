package cluster

import (
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
)

func TestNewAppDoesNotInheritTheGuestsOfADeletedOne(t *testing.T) {
	l := startNode(t, Config{})
	create := func() { l.must(l.PutApp(t.Context(), app, placement.Secret{Hash: app}, placement.AppSettings{})) }
	create()
	l.must(l.RecordGuestApps(t.Context(), func([]byte) bool { return true }))
	if !l.Table().HasGuestsByDefault(app) {
		t.Fatal("the existing app has lost its guests")
	}

	l.must(l.DeleteApp(t.Context(), app))
	create()
	if l.Table().HasGuestsByDefault(app) {
		t.Error("the new app allows guests")
	}
}

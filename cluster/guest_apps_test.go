package cluster

import (
	"errors"
	"strconv"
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

func TestNoAppIsCreatedWhileTheGuestAppsDoNotFit(t *testing.T) {
	l := startNode(t, Config{})
	record := func() { l.must(l.RecordGuestApps(t.Context(), func([]byte) bool { return true })) }
	create := func() error { return l.PutApp(t.Context(), app, placement.Secret{Hash: app}, placement.AppSettings{}) }
	for i := range placement.MaxRecords {
		if err := l.PutRecord(t.Context(), "filler/"+strconv.Itoa(i), []byte{1}); !errors.Is(err, placement.ErrFull) {
			l.must(err)
		}
	}

	record()
	if err := create(); !errors.Is(err, errGuestAppsUnrecorded) {
		t.Fatalf("got %v, want %v", err, errGuestAppsUnrecorded)
	}

	l.must(l.DeleteRecords(t.Context(), "filler"))
	record()
	l.must(create())
	if l.Table().HasGuestsByDefault(app) {
		t.Error("the new app allows guests")
	}
}

package roomnames

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

var app = wire.AppIDOf("secret")

func hold(d *Directory, name string) wire.RoomID {
	id, _ := wire.RoomOf(app, name)
	d.Hold(app, id, name)
	return id
}

func TestNameOutlastsItsRoomUntilManyOthersHaveLeft(t *testing.T) {
	var d Directory
	running, left := hold(&d, "bag:running"), hold(&d, "bag:left")
	d.Release(app, left)
	passRooms := func(prefix string) {
		for i := range generationSize {
			d.Release(app, hold(&d, fmt.Sprint(prefix, i)))
		}
	}

	passRooms("first:")
	if name := d.Name(app, left); name != "bag:left" {
		t.Errorf("the room that has left is called %q", name)
	}
	if name := d.Name(wire.AppIDOf("other"), left); name != "" {
		t.Errorf("another app has got the name %q", name)
	}

	passRooms("second:")
	if gone, kept := d.Name(app, left), d.Name(app, running); gone != "" || kept != "bag:running" {
		t.Errorf("the names are %q and %q, want only that of the running room", gone, kept)
	}
}

func TestLabelQuotesWhatCouldForgeALine(t *testing.T) {
	for name, want := range map[string]string{"": "id", "Café №7": "Café №7", "a\nb": `"a\nb"`, "\x1b[2J": `"\x1b[2J"`, "a\u2028b": `"a\u2028b"`} {
		if got := Label(name, "id"); got != want {
			t.Errorf("Label(%q) = %s, want %s", name, got, want)
		}
	}
}

func TestLoggerAddsTheNameToEachLineAboutARoom(t *testing.T) {
	var d Directory
	var out bytes.Buffer
	log := d.Logger(slog.New(slog.NewTextHandler(&out, nil)))
	id := hold(&d, "bag:\nann")

	log.Info("direct", "app", app.String(), "room", id.String())
	log.With("app", app.String()).With("room", id).Info("inherited")
	log.Info("unknown", "app", app.String(), "room", "7")
	log.Info("no room", "app", app.String())

	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 4 {
		t.Fatalf("the log has %d lines: %s", len(lines), &out)
	}
	for i, line := range lines {
		if isNamed := strings.HasSuffix(line, ` roomName="bag:\nann"`); isNamed != (i < 2) {
			t.Errorf("line %d is %s", i, line)
		}
	}
}

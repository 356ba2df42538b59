//go:build e2e

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// storedApp is an app with a route, keyed requests and alarms, whose backends can be those of the last release.
type storedApp struct {
	*tallies
	dir            string
	releasedScript string // rolesScript on the JavaScript SDK of the last release
	backends       [2]*harness.Process
	started        int       // counts the backends
	distantAlarm   time.Time // of distantRoom, which rests during the whole test
}

const distantRoom = "distant"

// startStoredApp starts the app on the backends of the release in source.
func (w *scenario) startStoredApp(source string) *storedApp {
	a := &storedApp{tallies: newTallies(w, harness.NewApp("stored"), ""), dir: harness.MemoryDir(w.t)}
	a.releasedScript = filepath.Join(source, "test/cluster", rolesScript)
	for _, file := range []string{"../harness/write-line.mjs", rolesScript} {
		script, err := os.ReadFile(file)
		harness.Check(w.t, err)
		harness.Check(w.t, os.WriteFile(filepath.Join(source, "test/cluster", file), script, 0o644))
	}
	a.replaceBackends(true)
	a.start()
	_, err := a.postUntilAnswered(a.newRoom(distantRoom), "tomorrow", "")
	harness.Check(w.t, err)
	harness.WaitFor(w.t, "the room with the distant alarm to rest", func() bool {
		a.distantAlarm = a.distantAlarmAt(w.nodes[0])
		return time.Until(a.distantAlarm) > time.Hour
	})
	a.check()
	return a
}

// replaceBackends starts JavaScript backends of the last release, or a current backend in each language.
func (a *storedApp) replaceBackends(released bool) {
	for i, old := range a.backends {
		if old != nil {
			old.Stop()
		}
		a.started++
		host, name := a.nodes[i].Host, fmt.Sprintf("stored-%d", a.started)
		b := &storedBackend{Name: name, Secret: a.app.Secret, Dir: a.dir, Addrs: a.nodes.TunnelAddrs(), Identity: newIdentity(), ReleaseAfter: releaseAfter}
		switch {
		case released:
			a.backends[i] = startScript(a.t, host, a.releasedScript, "backend", b, a.record)
		case i == 0:
			a.backends[i] = startScript(a.t, host, rolesScript, "backend", b, a.record)
		default:
			a.backends[i] = harness.StartRole(a.t, host, name, b, a.record)
		}
		a.nodes.WaitAll(name+" to register", func(n *harness.Node) bool { return n.Backends(a.app)[name].ID != 0 })
	}
}

// distantAlarmAt returns the time of the room's reminder in a node's table, or zero.
func (a *storedApp) distantAlarmAt(n *harness.Node) time.Time {
	list, _ := n.AdminAPI().RestingRooms(a.t.Context(), a.app.ID, "", admin.MaxPage)
	if i := slices.IndexFunc(list.Rooms, func(r admin.Room) bool { return r.Room == distantRoom && r.Alarm != nil }); i >= 0 {
		return list.Rooms[i].Alarm.Time
	}
	return time.Time{}
}

// check waits until the rooms rest and are woken for an alarm. Each node must have the route and the distant alarm's reminder.
func (a *storedApp) check() {
	a.t.Helper()
	a.waitRoute()
	a.nodes.WaitAll("the reminder of the distant alarm", func(n *harness.Node) bool { return a.distantAlarmAt(n).Equal(a.distantAlarm) })
	a.waitResting()
	a.waitProgress(alarmTime(alarmAt(time.Now()) + 1))
}

func (a *storedApp) verify() {
	a.t.Helper()
	a.finish()
	for _, b := range a.backends {
		b.Kill()
	}
	a.checkStore(a.dir)
}

package deploy

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// fleetWithout returns three deployed hosts with a replicated database, of which the second is down.
func fleetWithout(t *testing.T) *fleet {
	const database = "postgres://game:hunter2@%s:7432,192.0.2.2:7432/game?sslmode=verify-full&sslrootcert=/etc/game/database-1.crt"
	f := fleetOf()
	f.file.path = "deploy.yaml"
	for i, server := range []string{"127.0.0.1", "192.0.2.1", "192.0.2.1"} {
		h := hostAt(fmt.Sprint("192.0.2.", i+1), "", release{name: "20270101-000000"})
		h.nodeID, h.isMember, h.live, h.serial = fmt.Sprint("fra-", i+1), true, "20270101-000000", 1
		h.env = h.env.with(variables{"APP_SECRET": "secret", "DATABASE_URL": fmt.Sprintf(database, server)})
		h.env = h.env.with(variables{"BACKEND_FALLBACK_URL": "wss://game.example.com", "BACKEND_FALLBACK_ADDRESSES": "192.0.2.2:443,others"})
		h.status.Status = admin.Status{NodeID: h.nodeID, Ready: true, CurrentNodes: []string{"fra-1", "fra-2", "fra-3"}}
		configureNode(t, f, h)
		f.hosts = append(f.hosts, h)
	}
	f.hosts[1].down = errDisconnected
	f.hosts, f.down, f.reference = []*host{f.hosts[0], f.hosts[2]}, []*host{f.hosts[1]}, f.hosts[0]
	return f
}

func configureNode(t *testing.T, f *fleet, h *host) {
	role := nodeRole{file: f.file, names: f.file.certificateNames(), isClustered: true}
	var err error
	h.config, err = parseNodeConfig(h.config.with(role.settingsFor(h)))
	testenv.Check(t, err)
}

func partialDeployment(f *fleet) *deployment {
	return newDeployment(Config{}, f, inputs{env: &environment{variables: variables{}}, store: &store{}})
}

func TestVariablesKeepAHostThatIsDown(t *testing.T) {
	f := fleetWithout(t)
	d := partialDeployment(f)
	if work, err := d.findSetup(); work != "" || err != nil {
		t.Fatalf("got %q, %v", work, err)
	}
	wanted, err := d.env.provide(f, d.store.database)
	testenv.Check(t, err)
	for _, h := range f.hosts {
		if changed := changedNames(h.env, f.withFallback(h, wanted[h])); !slices.Equal(changed, []string{"APP_ID"}) {
			t.Errorf("%s: the deploy changes %q", h, changed)
		}
	}
}

func TestSetupWaitsForAHostThatIsDown(t *testing.T) {
	for want, change := range map[string]func(*deployment){
		"sets up 192.0.2.3":   func(d *deployment) { d.fleet.hosts[1].isMember = false },
		"sets up 192.0.2.2":   func(d *deployment) { d.fleet.down[0].nodeID = "" },
		"upgrades the nodes":  func(d *deployment) { d.Upgrade = true },
		"restarts node fra-1": func(d *deployment) { d.fleet.file.zone = "play.example.com" },
		"changes the store":   func(d *deployment) { d.store.database, _ = userDatabase("postgres://db.example.com/game", "") },
		"with --upgrade":      func(d *deployment) { d.fleet.hosts[0].status.CurrentNodes = nil },
		"no quorum":           func(d *deployment) { d.fleet.hosts[0].status.Ready, d.fleet.hosts[1].status.Ready = false, false },
		"have missed":         func(d *deployment) { d.fleet.hosts[0].status.CurrentNodes = []string{"fra-2"} },
	} {
		d := partialDeployment(fleetWithout(t))
		change(d)
		if err := d.checkPartial(); !errors.Is(err, errDisconnected) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestConnectionLimitCannotRiseWhileAHostIsDown(t *testing.T) {
	for _, c := range []struct {
		processes  int
		pool       string
		isRejected bool
	}{{2, "", false}, {4, "", false}, {5, "", true}, {1, "40", false}, {1, "50", true}} {
		d := partialDeployment(fleetWithout(t))
		d.fleet.file.processes.count, d.env.variables["DATABASE_POOL"] = c.processes, c.pool
		for _, h := range d.fleet.hosts {
			configureNode(t, d.fleet, h)
		}
		work, err := d.findSetup()
		if err != nil || (work != "") != c.isRejected || c.isRejected && !strings.Contains(work, "max_connections") {
			t.Errorf("%+v: got %q, %v", c, work, err)
		}
	}
}

func TestRecordIsBegunOnlyIfAllNodesObeyIt(t *testing.T) {
	none, both := []string{}, []string{"fra-1", "fra-3"}
	for name, c := range map[string]struct {
		first, third []string
		isOneDown    bool
		want         []string
	}{
		"first deploy":           {none, none, false, both},
		"a host is down":         {[]string{"fra-2"}, []string{"fra-2"}, true, both},
		"an unknown one is down": {none, none, true, none},
		"an old node":            {both, nil, false, none},
		"only old nodes":         {nil, nil, false, nil},
	} {
		f := fleetWithout(t)
		if !c.isOneDown {
			f.down = nil
		}
		session := &fakeSession{}
		f.hosts[0].shell = &shell{in: session, out: bufio.NewReader(&session.responses), mark: "mark"}
		f.hosts[0].status.CurrentNodes, f.hosts[1].status.CurrentNodes = c.first, c.third
		if err := f.recordCurrent(); err != nil || !slices.Equal(f.currentNodes(), c.want) {
			t.Errorf("%s: got %q, %v", name, f.currentNodes(), err)
		}
	}
}

func TestOutdatedHostIsNeverTheReference(t *testing.T) {
	f := fleetWithout(t)
	f.hosts[0].serial, f.hosts[0].status.CurrentNodes = 2, []string{"fra-3"}
	f.chooseReference()
	if lagging := newReleases(f, Config{}).lagging().hosts; f.reference != f.hosts[1] || !slices.Equal(lagging, f.hosts[:1]) {
		t.Errorf("the reference is %s, and %v lag", f.reference, lagging)
	}
}

func TestHostCatchesUpWithTheLiveVariables(t *testing.T) {
	f := fleetWithout(t)
	source, returned := f.hosts[0], f.hosts[1]
	for _, h := range f.hosts {
		h.shell = localHost(t, "", "cat() { :; }; write_file() { :; }; stop_backends() { :; }").shell
	}
	before := returned.env
	source.env = source.env.with(variables{"ADDED": "1", "BACKEND_FALLBACK_ADDRESSES": "the source's"})
	returned.env = returned.env.with(variables{"REMOVED": "1"})
	testenv.Check(t, newReleases(f, Config{}).copyVariables(returned))
	if changed := changedNames(before, returned.env); !slices.Equal(changed, []string{"ADDED"}) {
		t.Errorf("got\n%s", returned.env)
	}
}

func TestRollbackSkipsABrokenHostIfAnotherHasTheLiveRelease(t *testing.T) {
	for name, c := range map[string]struct {
		change func(first, third *host)
		want   string
	}{
		"healthy":        {func(_, _ *host) {}, "[192.0.2.1 192.0.2.3]"},
		"full disk":      {func(first, _ *host) { first.fullDisk = "/" }, "[192.0.2.3]"},
		"no node":        {func(first, _ *host) { first.status = nodeStatus{} }, "[192.0.2.3]"},
		"all are full":   {func(first, third *host) { first.fullDisk, third.fullDisk = "/", "/" }, "[192.0.2.1 192.0.2.3]"},
		"the other lags": {func(first, third *host) { first.fullDisk, third.serial = "/", 0 }, "[192.0.2.1 192.0.2.3]"},
	} {
		f := fleetWithout(t)
		c.change(f.hosts[0], f.hosts[1])
		got := f.withoutBroken()
		if fmt.Sprint(got.hosts) != c.want || len(got.hosts)+len(got.down) != 3 || got.reference != got.hosts[0] {
			t.Errorf("%s: got %v without %v, and the reference %v", name, got.hosts, got.down, got.reference)
		}
	}
}

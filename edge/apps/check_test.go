package apps

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func apply(t testing.TB, p Policy, cmd placement.Command) {
	t.Helper()
	if results, err := p.Table.Apply(p.Table.Index()+1, placement.AppendEntry(nil, cmd), nil); err != nil || results[0].Outcome != placement.Done {
		t.Fatalf("apply %T: %v, %v", cmd, results, err)
	}
}

// withApps returns a policy whose apps have the numbers below n as their names and secrets.
func withApps(t testing.TB, n int) Policy {
	p := Policy{Table: placement.New()}
	apply(t, p, &placement.Form{Generation: 1})
	for i := range n {
		name := strconv.Itoa(i)
		id := wire.AppIDOf(name)
		apply(t, p, &placement.SetApp{App: id, Secrets: []placement.Secret{{Hash: id}}, Settings: placement.AppSettings{Name: name}})
	}
	return p
}

func checkNewApp(p Policy, text string) error {
	return errors.Join(p.CheckName(wire.AppID{}, text), p.CheckSecret(wire.AppID{}, wire.Secret(text), true))
}

func TestNamesAndSecretsAreFreedWithTheirApp(t *testing.T) {
	p, id := withApps(t, 1), wire.AppIDOf("0")
	if err := p.CheckName(id, "0"); err != nil {
		t.Errorf("an app's own name: %v", err)
	}
	app, _ := p.Table.App(id)
	apply(t, p, &placement.SetApp{App: id, Expect: app.Version, Secrets: []placement.Secret{{Hash: wire.AppIDOf("new")}}, Settings: placement.AppSettings{Name: "new"}})
	if err := p.CheckName(wire.AppID{}, "0"); err != nil {
		t.Errorf("a former name: %v", err)
	}
	if !errors.Is(p.CheckName(wire.AppID{}, "new"), ErrInUse) || !errors.Is(p.CheckSecret(wire.AppID{}, "new", true), ErrInUse) {
		t.Error("another app may have the same name or secret")
	}
	apply(t, p, &placement.DeleteApp{App: id, Expect: p.Table.Index()})
	if err := checkNewApp(p, "new"); err != nil {
		t.Errorf("after the deletion: %v", err)
	}
}

func TestPlaceholderIsAWeakSecret(t *testing.T) {
	p := withApps(t, 0)
	for _, secret := range []wire.Secret{"$(openssl rand -hex 32)", "${PRODUCTION_APP_SECRET}", "replace-me-with-a-long-secret"} {
		if err := p.CheckSecret(wire.AppID{}, secret, false); err == nil || !strings.Contains(err.Error(), "others can guess it") {
			t.Errorf("%s: got %v", string(secret), err)
		}
		if err := p.CheckSecret(wire.AppID{}, secret, true); err != nil {
			t.Errorf("%s, with weak secrets allowed: %v", string(secret), err)
		}
	}
	if err := p.CheckSecret(wire.AppID{}, "a-secret-that-is-long-enough", false); err != nil {
		t.Error(err)
	}
}

// Each way to visit all apps first copies their list, so the allocations show whether a check does.
func TestCheckingANewAppVisitsNoOtherApp(t *testing.T) {
	allocations := func(apps int) float64 {
		p := withApps(t, apps)
		least := math.Inf(1) // under the race detector, sync.Pool drops items at random
		for range 100 {
			least = min(least, testing.AllocsPerRun(1, func() { _ = checkNewApp(p, "new") }))
		}
		return least
	}
	if few, many := allocations(1), allocations(1000); many > few {
		t.Errorf("%v allocations beside 1,000 apps, and %v beside one", many, few)
	}
}

func BenchmarkCheckNewApp(b *testing.B) {
	for _, apps := range []int{400, 4000, 40_000} {
		b.Run(fmt.Sprint(apps, " apps"), func(b *testing.B) {
			p := withApps(b, apps)
			for b.Loop() {
				if err := checkNewApp(p, "new"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

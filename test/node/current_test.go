//go:build e2e

package node

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestHostThatMissedADeployServesNothingOld(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, sites := harness.NewCluster(t, 3, harness.NewServe), []string{t.TempDir(), t.TempDir(), t.TempDir()}
		for i, page := range []string{"new", "new", "old"} {
			harness.Check(t, os.WriteFile(filepath.Join(sites[i], "index.html"), []byte(page), 0o644))
			c[i].Args = append(c[i].Args, "--static", sites[i])
		}
		c.Start().WaitHealthy()
		outdated, app := c[2], harness.NewApp("game")
		record := func(nodes ...string) {
			harness.Check(t, c[0].AdminAPI().SetCurrentNodes(t.Context(), admin.CurrentNodes{Nodes: nodes, App: app.ID, Static: sites[2]}))
		}
		if _, page := outdated.Get("/", ""); page != "old" || outdated.Status().CurrentNodes == nil {
			t.Fatalf("without a record, the node serves %q and reports %+v", page, outdated.Status())
		}

		outdated.Kill()
		c.Running().WaitLeader()
		record("n1", "n2")
		outdated.Launch()
		harness.WaitFor(t, "the new page", func() bool {
			_, page := outdated.Get("/", "")
			if page == "old" {
				t.Fatal("the node served its old page")
			}
			return page == "new"
		})

		// Its backends may also connect through another host's node.
		for name, n := range map[string]*harness.Node{"20270101-000000-n3": outdated, "20270101-000000.2-n3": c[0]} {
			harness.Backend{App: app, Name: name, Addrs: []string{n.Tunnel}}.StartOn(t, n.Host)
		}
		harness.Backend{App: app, Name: "20270102-000000-n1"}.Attach(t, outdated)
		harness.Backend{App: app, Name: "worker-n3"}.Attach(t, outdated)
		harness.Backend{App: harness.NewApp("other"), Name: "20270101-000000-web"}.Attach(t, c[0])
		time.Sleep(time.Minute) // fake time, in which the backend retries
		if backends := c[0].Backends(app); len(backends) != 2 || !strings.Contains(c[0].Log(), "outdated_host") {
			t.Fatalf("the backends are %+v", backends)
		}

		record("n1", "n2", "n3")
		harness.WaitFor(t, "the host's own backends and page", func() bool {
			_, page := outdated.Get("/", "")
			return page == "old" && len(c[0].Backends(app)) == 4
		})

		// A node that is cut off cannot know whether it is still current.
		c[0].Kill()
		c[1].Kill()
		harness.WaitFor(t, "the lease to expire", func() bool { return !outdated.Ready() })
		time.Sleep(10 * time.Second) // fake time, in which the node must stay unavailable
		if status, page := outdated.Get("/", ""); status != http.StatusServiceUnavailable {
			t.Errorf("without a lease, the node responds with %d %q", status, page)
		}
	})
}

//go:build e2e

package real

import (
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// sharedHost is the name of a webCluster. Its certificate also covers the neighbouring names, for routes.
const sharedHost = "edge.web.test"

// roomHosts is the route of examples/notebooks, which a webCluster's certificate covers too.
const roomHosts = "*.notes.example.com"

// webCluster is two nodes with TLS. Clients use one and agents the other, so each request crosses a link.
type webCluster struct {
	entry, owner *harness.Node
	pemFile      string // the certificate and its key
	roots        *x509.CertPool
}

func startWebCluster(t *testing.T, flags ...string) *webCluster {
	c := &webCluster{pemFile: filepath.Join(t.TempDir(), "web.pem"), roots: x509.NewCertPool()}
	cert, key := selfSigned(t, "127.0.0.1", "*.web.test", roomHosts)
	c.roots.AppendCertsFromPEM(cert)
	harness.Check(t, os.WriteFile(c.pemFile, slices.Concat(cert, key), 0o600))
	nodes := harness.NewCluster(t, 2, harness.NewServe, flags...)
	nodes.AddFlags("--tls", "both", "--tls-cert", c.pemFile, "--tls-key", c.pemFile, "--public-url", "https://"+sharedHost)
	nodes.Start()
	c.entry, c.owner = nodes[0], nodes[1]
	return c
}

// addApp starts an agent for the server at serverURL, and returns its app and a user's token.
func (c *webCluster) addApp(t *testing.T, serverURL string) (app harness.App, token string) {
	app = harness.NewApp("web")
	_, err := c.entry.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: app.Secret})
	harness.Check(t, err)
	secretFile := filepath.Join(t.TempDir(), "app.secret")
	harness.Check(t, os.WriteFile(secretFile, []byte(app.Secret), 0o600))
	harness.Start(t, "agent", exec.Command(harness.Binary(t), "agent", "--app-secret-file", secretFile, "--node", c.owner.Tunnel, serverURL), nil)
	harness.WaitFor(t, "the agent to attach", func() bool { return len(c.entry.Backends(app)) > 0 })
	token, err = sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "ann"})
	harness.Check(t, err)
	return app, token
}

func (c *webCluster) addRoute(t *testing.T, app harness.App, host string, flags ...string) {
	_, err := c.entry.CLI(append([]string{"apps", "route", "set", app.ID, host, "--admin", c.entry.Admin}, flags...)...)
	harness.Check(t, err)
}

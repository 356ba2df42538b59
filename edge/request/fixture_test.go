package request_test

import (
	"crypto/tls"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/internal/entrancetest"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The tests reach the package as users do, through the server of edge/client.

func TestMain(m *testing.M) {
	// After it has refused a body, net/http sleeps for 500 ms before it closes the connection. That is longer than goleak waits.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

type (
	Config = client.Config
	Deps   = client.Deps

	fakeAuth    = entrancetest.Auth
	fakeRouter  = entrancetest.Router
	fakeSession = entrancetest.Session
	rawHTTP     = entrancetest.RawHTTP
)

const (
	goodToken      = entrancetest.Token
	bearer         = entrancetest.Bearer
	upgradeHeaders = entrancetest.UpgradeHeaders
	testTimeout    = entrancetest.Timeout

	linger = 500 * time.Millisecond
)

var testApp, otherApp = entrancetest.App, entrancetest.OtherApp

// fixture is a running Server with fake dependencies.
type fixture struct {
	*entrancetest.Node
	srv *client.Server
}

type option func(*Config, *Deps, *fakeRouter)

// newFixture starts a Server on loopback, or in memory under memnet.Test.
func newFixture(t testing.TB, options ...option) *fixture {
	t.Helper()
	w := &fixture{Node: entrancetest.NewNode(t)}
	cfg := client.Default()
	cfg.PlainHTTP = true
	cfg.Linger = linger
	d := Deps{
		Router: w.Router, Auth: fakeAuth{}, Policy: entrancetest.Policy, Handler: http.HandlerFunc(entrancetest.EchoBody),
		Recorder: noRecorder{}, Log: w.Logger(), Slots: overload.NewSlots(1, nil), Loops: w.Loops(),
	}
	for _, o := range options {
		o(&cfg, &d, w.Router)
	}
	var err error
	w.srv, err = client.New(cfg, d)
	testenv.Check(t, err)
	w.Start(w.srv)
	return w
}

func withEcho(_ *Config, _ *Deps, rt *fakeRouter) { rt.OnDown = entrancetest.Echo }

func withRoutes(_ *Config, d *Deps, _ *fakeRouter) { d.Route = entrancetest.Routes() }

func blocksInJoin(events chan<- string) option {
	return func(_ *Config, _ *Deps, rt *fakeRouter) { rt.BeforeJoin = entrancetest.BlockInJoin(events) }
}

// withLongLinger keeps a closing connection open until the client has closed its end.
func withLongLinger(c *Config, _ *Deps, _ *fakeRouter) { c.Linger = testTimeout }

func withTLS(secure *tls.Config) option {
	return func(_ *Config, d *Deps, _ *fakeRouter) { d.TLS = secure.Clone() }
}

func withHTTPProxy(c *Config, _ *Deps, _ *fakeRouter) {
	c.ProxyFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
}

type noRecorder struct{}

func (noRecorder) Joined(client.Join)             {}
func (noRecorder) Measured(client.Measurement)    {}
func (noRecorder) Disconnected(client.Disconnect) {}

func (w *fixture) awaitSession() *fakeSession {
	w.T.Helper()
	return testenv.Receive(w.T, w.Router.Sessions, "no request has arrived")
}

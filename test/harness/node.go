package harness

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/system/localtoken"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// Node is a trunkline process that can be restarted. Changes to its fields apply at the next start.
type Node struct {
	*Process
	subprocess.Ports

	Name, IP  string
	Host      *faultnet.Host // nil if the node runs on a loopback address
	Args, Env []string
	Join      *Node
	Binary    string // defaults to a build of the current code
	DataDir   string // empty for `trunkline dev`
	KeyFile   string // empty unless the node belongs to a Cluster

	t         testing.TB
	portsFile string
	runner    Runner
}

// Loopback addresses are allocated from a random offset, so that concurrent test binaries are unlikely to collide.
var (
	firstIP = rand.Uint32()
	usedIPs atomic.Uint32
)

// NewIP returns a different loopback address on each call.
func NewIP() string {
	n := firstIP + usedIPs.Add(1)
	return fmt.Sprintf("127.%d.%d.%d", 64+n/254/256%190, n/254%256, 1+n%254)
}

// SetIP sets the addresses that the test uses to reach the node: ip with the default ports. The node's flags are unchanged.
func (n *Node) SetIP(ip string) {
	n.IP = ip
	n.Ports = subprocess.Ports{
		Client: ip + ":8080", Tunnel: ip + ":7147", TCP: ip + ":7148", UDP: ip + ":7149", Admin: ip + ":7180", Node: ip + ":7947",
	}
	if n.Host != nil {
		n.Admin = "127.0.0.1:7180"
	}
}

// NewDev configures `trunkline dev` with the default ports on its own loopback address.
func NewDev(t testing.TB, flags ...string) *Node {
	ip := NewIP()
	file := filepath.Join(t.TempDir(), "ports.json")
	n := &Node{t: t, Name: "node", portsFile: file}
	n.Args = append([]string{"dev", "--bind-addr", ip, "--admin-addr", ip + ":7180", "--ports-file", file, "--log-level=info"}, flags...)
	n.SetIP(ip)
	return n
}

// NewLocalDev configures `trunkline dev` with free ports on 127.0.0.1, for clients that expect localhost.
func NewLocalDev(t testing.TB, flags ...string) *Node {
	file := filepath.Join(t.TempDir(), "ports.json")
	args := slices.Concat(subprocess.DevArgs(file), []string{"--log-level=info"}, flags)
	return &Node{t: t, Name: "node", IP: "127.0.0.1", Args: args, portsFile: file}
}

// NewServe configures `trunkline serve` on its own loopback address. The node has a data directory, accepts any app and
// uses no TLS.
func NewServe(t testing.TB, flags ...string) *Node {
	ip := NewIP()
	return newServe(t, nil, ip, append([]string{"--bind-addr", ip, "--admin-addr", ip + ":7180"}, flags...))
}

// NewServeOn is like NewServe, but runs the node on a host of a simulated network.
func NewServeOn(t testing.TB, host *faultnet.Host) *Node {
	return newServe(t, host, host.Addr.String(), []string{"--region", host.Region})
}

func newServe(t testing.TB, host *faultnet.Host, ip string, flags []string) *Node {
	n := &Node{t: t, Name: "node", Host: host, DataDir: filepath.Join(t.TempDir(), "data")}
	n.Args = append([]string{"serve", "--tls", "off", "--apps", "open", "--client-addr", ":8080", "--drain", "1s", "--data-dir", n.DataDir}, flags...)
	n.SetIP(ip)
	return n
}

func (n *Node) command(args ...string) *exec.Cmd {
	cmd := n.Host.Command(cmp.Or(n.Binary, Binary(n.t)), args...)
	// Drop the tests' TRUNKLINE_ variables, which the node would read as its own settings.
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "TRUNKLINE_") })
	cmd.Env = slices.Concat(inherited, n.Env, []string{"XDG_CACHE_HOME=" + WorkDir}) // all dev nodes share one CA
	return cmd
}

// CLI runs a trunkline command on the node's host and returns the command's standard output.
func (n *Node) CLI(args ...string) ([]byte, error) {
	if r := n.Runner(); r != nil {
		return r.CLI(args)
	}
	out, err := n.command(args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("run trunkline %s: %w: %s", args[0], err, exit.Stderr)
	}
	return out, err
}

// Launch starts the node without waiting for it to become ready.
func (n *Node) Launch() {
	n.t.Helper()
	args := slices.Clone(n.Args)
	if n.Join != nil {
		args = append(args, "--join", n.Join.Node)
	}
	if r := n.Runner(); r != nil {
		n.Process = StartProgram(n.t, n.Name, func(log *os.File) Program { return r.Start(args, log) })
	} else {
		n.Process = Start(n.t, n.Name, n.command(args...), nil)
	}
	n.isNode = true
}

// Start starts or restarts the node and waits until it is ready.
func (n *Node) Start() *Node {
	n.t.Helper()
	n.Launch()
	n.WaitReady()
	return n
}

// WaitReady waits until the node is ready. It fails the test if the node exits.
func (n *Node) WaitReady() {
	n.t.Helper()
	WaitFor(n.t, n.Name+" to be ready", func() bool {
		if !n.Running() {
			n.t.Fatalf("%s exited: %v", n.Name, n.Wait())
		}
		if n.portsFile != "" {
			ports, err := subprocess.ReadPorts(n.portsFile)
			if err != nil {
				return false
			}
			n.Ports = ports
		}
		return n.Ready()
	})
}

// Ready reports whether the node's /readyz endpoint returns 200 OK.
func (n *Node) Ready() bool {
	status, _ := n.Get("/readyz", "")
	return status == http.StatusOK
}

// HTTPClient returns a client that connects from the node's own host, bypassing simulated network faults.
func (n *Node) HTTPClient() *http.Client {
	if n.Host == nil && InFakeTime(n.t) {
		return &http.Client{Transport: &http.Transport{DialContext: memnet.DialFunc(n.t), DisableKeepAlives: true, ResponseHeaderTimeout: Timeout}}
	}
	if n.Host == nil {
		return &http.Client{Transport: loopback}
	}
	return &http.Client{Transport: &http.Transport{DialContext: n.Host.Dial, DisableKeepAlives: true, ResponseHeaderTimeout: 12 * time.Second}}
}

// OperatorClient is like HTTPClient, but authenticates at the admin port as the node's own account.
func (n *Node) OperatorClient() *http.Client {
	return &http.Client{Transport: localtoken.Transport{Base: n.HTTPClient().Transport}}
}

var loopback = &http.Transport{
	DialContext: fakenet.Dialer(0).DialContext, MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Second, ResponseHeaderTimeout: Timeout,
}

// Do sends an HTTP request and returns the response's status and body. If the request fails, Do returns 0 and the error
// text.
func (n *Node) Do(method, url string, header http.Header, body string) (status int, response string) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	Check(n.t, err)
	maps.Copy(req.Header, header)
	req.Host = header.Get("Host")
	res, err := n.OperatorClient().Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(data)
}

// Get sends a GET request for path to the client port and returns the same results as Do. The token may be empty.
func (n *Node) Get(path, token string) (status int, body string) {
	return n.Do(http.MethodGet, "http://"+n.Client+path, http.Header{"Authorization": strings.Fields(token)}, "")
}

// API returns a client for the node's public HTTP API.
func (n *Node) API(app App) sdk.API {
	return sdk.API{URL: "http://" + n.Client, App: app.ID, HTTPClient: n.HTTPClient()}
}

// AdminAPI returns a client for the node's admin port.
func (n *Node) AdminAPI() *admin.Client {
	client, err := admin.NewClient("http://"+n.Admin, "", n.HTTPClient().Transport)
	Check(n.t, err)
	return client
}

// RootCAs returns a certificate pool with the CA of a dev node.
func (n *Node) RootCAs() *x509.CertPool {
	pem, err := os.ReadFile(n.CAFile)
	Check(n.t, err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	return pool
}

// Metric returns the sum of all series of the named metric. The name may include labels, as in `name{key="value"}`.
func (n *Node) Metric(name string) (sum float64) {
	n.t.Helper()
	status, body := n.Do(http.MethodGet, "http://"+n.Admin+"/metrics", nil, "")
	if status != http.StatusOK {
		n.t.Fatalf("read metrics: status %d: %s", status, body)
	}
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, name+" ") || strings.HasPrefix(line, name+"{") {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " "):]), 64)
			Check(n.t, err)
			sum += value
		}
	}
	return sum
}

// Rooms returns an app's rooms, keyed by room ID.
func (n *Node) Rooms(app App) map[string]admin.Room {
	n.t.Helper()
	rooms := map[string]admin.Room{}
	for after := ""; ; {
		var page admin.RoomList
		Retry(n.t, Timeout, func() (err error) {
			page, err = n.AdminAPI().Rooms(n.t.Context(), app.ID, after, admin.MaxPage)
			return err
		})
		for _, r := range page.Rooms {
			rooms[r.Room] = r
		}
		after = page.Next
		if after == "" {
			return rooms
		}
	}
}

// Backends returns an app's backends, keyed by name.
func (n *Node) Backends(app App) map[string]admin.Backend {
	n.t.Helper()
	backends := map[string]admin.Backend{}
	Retry(n.t, Timeout, func() error {
		list, err := n.AdminAPI().Backends(n.t.Context(), app.ID)
		for _, b := range list {
			backends[b.BackendName] = b
		}
		return err
	})
	return backends
}

// Members returns the cluster's members, keyed by node ID. The map is empty if the request fails.
func (n *Node) Members() map[string]admin.Member {
	list, _ := n.AdminAPI().Members(n.t.Context())
	members := map[string]admin.Member{}
	for _, m := range list {
		members[m.NodeID] = m
	}
	return members
}

// Peers returns the node's view of the Raft configuration, or the zero value if the request fails.
func (n *Node) Peers() admin.Peers {
	peers, _ := n.AdminAPI().Peers(n.t.Context())
	return peers
}

// Status returns the node's status, or the zero value if the request fails.
func (n *Node) Status() admin.Status {
	status, _ := n.AdminAPI().Status(n.t.Context())
	return status
}

// ClusterStatus returns the status of all nodes, as collected by this node.
func (n *Node) ClusterStatus() (status admin.ClusterStatus) {
	n.t.Helper()
	Retry(n.t, Timeout, func() (err error) {
		status, err = n.AdminAPI().ClusterStatus(n.t.Context())
		return err
	})
	return status
}

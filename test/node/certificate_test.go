//go:build e2e

package node

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const (
	edgeName = "edge.test"
	lateName = "late.test"
	// delegatedName is outside the zone edgeName, but has a CNAME record for its DNS challenges.
	delegatedName = "notes.test"
	// certificateLifetime is the validity period of issued certificates, in seconds.
	certificateLifetime = 30
	renewAfter          = 10 * time.Second
	plainPort           = 8081
)

// acmeServer is an in-process ACME server. Its name server resolves edgeName to each node in turn.
type acmeServer struct {
	roots        *x509.CertPool // root CAs for verifying the issued certificates
	nodes        harness.Cluster
	queries      atomic.Uint32
	lateResolves atomic.Bool   // whether lateName has an address
	nodesStarted chan struct{} // closed once all nodes have started; ACME requests block until then
}

// startWithACME starts an ACME server and a cluster that orders certificates from it. The server validates HTTP challenges
// on httpPort and TLS challenges on tlsPort.
func startWithACME(t *testing.T, httpPort, tlsPort, size int, flags ...string) (*acmeServer, harness.Cluster) {
	t.Helper()
	a := &acmeServer{nodes: harness.NewCluster(t, size, harness.NewServe), roots: x509.NewCertPool(), nodesStarted: make(chan struct{})}
	names, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Check(t, err)
	server := &dns.Server{Listener: names, Handler: dns.HandlerFunc(a.resolve)}
	go server.ActivateAndServe()
	t.Cleanup(func() { server.Shutdown() })

	quiet, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	issuer := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: certificateLifetime}})
	a.roots.AppendCertsFromPEM(issuer.GetRootCert(0).PEM())
	front := wfe.New(quiet, store, va.New(quiet, httpPort, tlsPort, false, names.Addr().String(), store), issuer, nil, false, false, 1, 1)
	handler := front.Handler()
	web := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-a.nodesStarted:
		case <-r.Context().Done():
			return
		}
		if strings.Contains(r.URL.Path, "renewal") { // override pebble's renewal window, which ignores the certificate's lifetime
			at := time.Now().Add(renewAfter)
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Retry-After", "3600")
			fmt.Fprintf(w, `{"suggestedWindow":{"start":%q,"end":%q}}`, at.Format(time.RFC3339), at.Add(2*time.Second).Format(time.RFC3339))
			return
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(web.Close)
	trusted := filepath.Join(t.TempDir(), "root.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	harness.Check(t, os.WriteFile(trusted, text, 0o600))
	a.nodes.AddFlags("--tls", "both", "--log-level", "debug", "--acme-domain", edgeName, "--acme-email", "ops@"+edgeName, "--acme-server", web.URL+"/dir")
	a.nodes.AddFlags(flags...)
	for _, c := range a.nodes {
		c.Env = []string{"SSL_CERT_FILE=" + trusted}
		c.Start()
	}
	close(a.nodesStarted)
	return a, a.nodes
}

func (a *acmeServer) resolve(w dns.ResponseWriter, q *dns.Msg) {
	m := new(dns.Msg)
	m.SetReply(q)
	switch q.Question[0].Qtype {
	case dns.TypeTXT: // the nodes serve the DNS challenge
		if q.Question[0].Name == "_acme-challenge."+delegatedName+"." { // follow its CNAME record, as a resolver does
			q.Question[0].Name = "_acme-challenge." + edgeName + "."
		}
		if answer, _, err := dnsClient.Exchange(q, a.nodes[0].IP+":5353"); err == nil {
			m = answer
		}
	case dns.TypeA:
		if q.Question[0].Name == lateName+"." && !a.lateResolves.Load() {
			break
		}
		host := a.nodes[int(a.queries.Add(1))%len(a.nodes)].IP
		m.Answer = []dns.RR{&dns.A{
			Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(host),
		}}
	}
	w.WriteMsg(m)
}

// fetchSerial verifies the certificate at an address and returns its serial number.
func (a *acmeServer) fetchSerial(addr string) (string, error) {
	return a.fetchSerialForName(addr, edgeName)
}

func (a *acmeServer) fetchSerialForName(addr, name string) (string, error) {
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: harness.Timeout}, Config: &tls.Config{RootCAs: a.roots, ServerName: name}}
	conn, err := d.Dial("tcp", addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.Text(16), nil
}

// waitNewCertificate waits until all nodes serve the same certificate, and returns its serial number. It ignores the
// certificates in oldSerials.
func (a *acmeServer) waitNewCertificate(t *testing.T, nodes harness.Cluster, oldSerials ...string) (serial string) {
	t.Helper()
	harness.WaitFor(t, "a new certificate at all nodes", func() bool {
		seen := map[string]bool{}
		for _, c := range nodes {
			for _, addr := range []string{c.Client, c.TCP} {
				serial, _ = a.fetchSerial(addr)
				seen[serial] = true
			}
		}
		return len(seen) == 1 && serial != "" && !slices.Contains(oldSerials, serial)
	})
	return serial
}

// Rule 28.12: A certificate is renewed without dropping a connection, and all nodes share it. The old one stays in use while
// the ACME server fails.
//
// Three nodes share one certificate, which is renewed twice. A different node solves each challenge. Existing clients must
// stay connected throughout, and new clients must be able to connect.
func TestCertificateIsRenewedWithoutDroppingAConnection(t *testing.T) {
	t.Parallel()
	a, nodes := startWithACME(t, plainPort, 8080, 3)
	first := a.waitNewCertificate(t, nodes)

	game := startApp(t, nodes[0], "certificates", native, 1)
	room := createRooms(t, nodes[0], game, 1)[0]
	var probes []*probe
	for _, c := range nodes {
		for _, addr := range []string{"wss://" + c.Client, "tls://" + c.TCP} {
			p := &player{app: game, user: userName(len(probes)), room: room, kind: native}
			harness.Check(t, p.connectSDK(t, sdk.ClientConfig{
				Addrs: []string{addr}, Token: game.IssueToken(t, c, p.user), TLS: &tls.Config{RootCAs: a.roots, ServerName: edgeName},
			}))
			probes = append(probes, startProbe(t, p))
		}
	}
	stopConnecting := harness.RunEvery(t, 20*time.Millisecond, func(n int) {
		if _, err := a.fetchSerial(nodes[n%3].Client); err != nil {
			t.Errorf("new client: %v", err)
		}
	})
	second := a.waitNewCertificate(t, nodes, first)
	a.waitNewCertificate(t, nodes, first, second)
	stopConnecting()
	for _, p := range probes {
		p.finish(t)
		if len(p.times) < 100 {
			t.Errorf("%s completed only %d round trips", p.user, len(p.times))
		}
	}
	for _, c := range nodes {
		if !strings.Contains(c.Log(), "challenge=tls-alpn-01") {
			t.Errorf("%s solved no challenge", c.Name)
		}
	}
	nodes[2].Kill()
	if _, err := a.fetchSerial(nodes[2].Start().Client); err != nil {
		t.Errorf("first client after a restart: %v", err)
	}
	if listed := nodes[1].Status().Certificates; len(listed) != 1 || listed[0].Expires.Before(time.Now()) {
		t.Errorf("status lists %+v, want one valid certificate", listed)
	}
}

// The ACME server cannot reach the TLS port, so the nodes must use the HTTP challenge. Any node must be able to answer that
// challenge.
//
// Proves rule 28.12.
func TestCertificateIsOrderedByHTTP(t *testing.T) {
	t.Parallel()
	a, nodes := startWithACME(t, plainPort, 9, 2, "--acme-http-addr", fmt.Sprint(":", plainPort))
	a.waitNewCertificate(t, nodes)
	if !strings.Contains(nodes[0].Log()+nodes[1].Log(), "challenge=http-01 distributed=true") {
		t.Error("no node solved the challenge of another node")
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("http://%s:%d/rooms?a=b", nodes[0].IP, plainPort), nil)
	harness.Check(t, err)
	req.Host = edgeName
	answer, err := http.DefaultTransport.RoundTrip(req)
	harness.Check(t, err)
	answer.Body.Close()
	if to := answer.Header.Get("Location"); to != "https://"+edgeName+"/rooms?a=b" {
		t.Errorf("plain HTTP redirects to %q", to)
	}
}

// A route orders a certificate for its host, which all nodes then serve. A host without a DNS record delays no other name, and
// is ordered at once when its route is set again.
func TestHostsOfAppsGetCertificates(t *testing.T) {
	t.Parallel()
	a, nodes := startWithACME(t, 9, 8080, 2)
	a.waitNewCertificate(t, nodes)
	ctx, api := t.Context(), nodes[0].AdminAPI()
	app, err := api.CreateApp(ctx, admin.CreateAppRequest{})
	harness.Check(t, err)
	setRoute := func(host string) {
		route, err := api.SetRoute(ctx, app.ID, admin.RouteRequest{Host: host, DefaultRoom: "home"})
		if err != nil || route.Certificate != admin.CertificatePending {
			t.Fatalf("set %s: got %+v, %v", host, route, err)
		}
	}
	waitServed := func(host, oldSerial string) (serial string) {
		harness.WaitFor(t, "a new certificate for "+host+" at both nodes", func() bool {
			serial, _ = a.fetchSerialForName(nodes[0].Client, host)
			other, _ := a.fetchSerialForName(nodes[1].Client, host)
			return serial != "" && serial == other && serial != oldSerial
		})
		return serial
	}
	setRoute(lateName)
	harness.WaitFor(t, "the order to fail", func() bool { return strings.Contains(nodes[0].Log()+nodes[1].Log(), "will retry") })
	for _, node := range nodes { // only one of them has ordered
		want := regexp.MustCompile(regexp.QuoteMeta(lateName) + `: none yet; the last order failed \(.+\): HTTP 400 urn:ietf:params:acme:error:`)
		harness.WaitFor(t, "the status to say why there is no certificate", func() bool { return want.MatchString(statusText(t, node)) })
	}
	setRoute("docs.test")
	first := waitServed("docs.test", "")
	waitServed("docs.test", first)
	a.waitNewCertificate(t, nodes)

	a.lateResolves.Store(true)
	setRoute(lateName)
	waitServed(lateName, "")
	if status := statusText(t, nodes[0]); strings.Contains(status, "failed") {
		t.Errorf("the status still shows the failure:\n%s", status)
	}
	harness.Check(t, api.DeleteRoute(ctx, app.ID, lateName))
	if _, err := a.fetchSerialForName(nodes[0].Client, lateName); err == nil {
		t.Error("the certificate of a deleted route is served")
	}
}

func statusText(t *testing.T, node *harness.Node) string {
	out, err := node.CLI("status", "--admin", "http://"+node.Admin)
	harness.Check(t, err)
	return string(out)
}

// The nodes are the zone's name servers, so they can solve DNS challenges. The HTTP and TLS challenges are directed to a
// closed port.
func TestWildcardIsOrderedByDNS(t *testing.T) {
	t.Parallel()
	a, nodes := startWithACME(t, 9, 9, 2, "--dns-zone", edgeName, "--dns-addr", ":5353", "--acme-domain", "*."+edgeName)
	apex := a.waitNewCertificate(t, nodes)
	harness.WaitFor(t, "the same wildcard certificate at both nodes", func() bool {
		one, _ := a.fetchSerialForName(nodes[0].Client, "n1."+edgeName)
		other, _ := a.fetchSerialForName(nodes[1].Client, "eu."+edgeName)
		return one != "" && one == other && one != apex
	})
	harness.WaitFor(t, "the challenge records to be removed", func() bool {
		return len(queryDNS(t, nodes[1], "_acme-challenge."+edgeName, dns.TypeTXT)) == 0
	})
}

// One certificate covers all rooms of a wildcard route, whether its domain is inside the nodes' zone or has a CNAME record there.
func TestWildcardRoutesGetOneCertificateEach(t *testing.T) {
	t.Parallel()
	a, nodes := startWithACME(t, 9, 9, 2, "--dns-zone", edgeName, "--dns-addr", ":5353")
	a.waitNewCertificate(t, nodes)
	ctx, api := t.Context(), nodes[0].AdminAPI()
	app, err := api.CreateApp(ctx, admin.CreateAppRequest{})
	harness.Check(t, err)
	advice := map[string]string{"rooms." + edgeName: "delegate edge.test", delegatedName: "_acme-challenge.notes.test. CNAME _acme-challenge.edge.test."}
	for domain, want := range advice {
		route, err := api.SetRoute(ctx, app.ID, admin.RouteRequest{Host: "*." + domain})
		if err != nil || route.Certificate != admin.CertificatePending || !strings.Contains(route.Advice, want) {
			t.Fatalf("got %+v, %v", route, err)
		}
	}
	for domain := range advice {
		harness.WaitFor(t, "one certificate for two rooms of "+domain+" at two nodes", func() bool {
			one, _ := a.fetchSerialForName(nodes[0].Client, "a."+domain)
			other, _ := a.fetchSerialForName(nodes[1].Client, "b."+domain)
			return one != "" && one == other
		})
	}
	if got := queryDNS(t, nodes[1], "a.rooms."+edgeName, dns.TypeA); len(got) != 1 {
		t.Errorf("a room's host resolves to %q", got)
	}
	list, err := api.Routes(ctx, app.ID)
	harness.Check(t, err)
	for _, route := range list.Routes {
		if route.Certificate != admin.CertificateReady || route.Advice != "" {
			t.Errorf("got %+v", route)
		}
	}
	if listed := nodes[0].Status().Certificates; len(listed) != 3 {
		t.Errorf("status lists %+v, want the cluster's name and two wildcards", listed)
	}
	harness.Check(t, api.DeleteRoute(ctx, app.ID, "*."+delegatedName))
	if _, err := a.fetchSerialForName(nodes[0].Client, "a."+delegatedName); err == nil {
		t.Error("the certificate of a deleted route is served")
	}
}

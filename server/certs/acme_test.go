package certs

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddyserver/certmagic"
	"go.uber.org/zap"
)

// memoryTable is a table of one node. It notes what it is asked for.
type memoryTable struct {
	mu      sync.Mutex
	records map[string][]byte // nil: damaged
	asked   []string
}

func (m *memoryTable) use(name string) func() {
	m.mu.Lock()
	m.asked = append(m.asked, name)
	return m.mu.Unlock
}

func (m *memoryTable) Record(name string) ([]byte, bool) {
	defer m.use(name)()
	return m.records[name], m.records[name] != nil
}

func (m *memoryTable) Records(root string) []string {
	defer m.use(root)()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.records)), func(name string) bool {
		return name != root && !strings.HasPrefix(name, root+"/")
	})
}

func (m *memoryTable) PutRecord(_ context.Context, name string, data []byte) error {
	defer m.use(name)()
	m.records[name] = data
	return nil
}

func (m *memoryTable) DeleteRecords(_ context.Context, root string) error {
	names := m.Records(root)
	defer m.use(root)()
	for _, name := range names {
		delete(m.records, name)
	}
	return nil
}

func (*memoryTable) CatchUp(context.Context) error        { return nil }
func (*memoryTable) Spread(context.Context) error         { return nil }
func (*memoryTable) Lock(context.Context, string) error   { return nil }
func (*memoryTable) Unlock(context.Context, string) error { return nil }

// acmeWorld is an ACME with a server that refuses everything.
type acmeWorld struct {
	*ACME
	name  string // of the certificate; another one in each test, since certmagic remembers failures for the whole process
	table *memoryTable
	asked chan struct{} // gets something when the server is asked
}

// withRefusingServer starts one that finds these records in the table, and waits until the server was asked.
func withRefusingServer(t *testing.T, records func(server, name string) map[string][]byte) acmeWorld {
	t.Helper()
	w := acmeWorld{name: strings.ToLower(rand.Text()) + ".test", asked: make(chan struct{}, 1)}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		select {
		case w.asked <- struct{}{}:
		default:
		}
		http.Error(out, "closed", http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)
	w.table = &memoryTable{records: records(server.URL, w.name)}
	var err error
	w.ACME, err = NewACME(ACMEConfig{
		Email: "ops@edge.test", Domains: []string{w.name}, Server: server.URL, TLSAddr: "127.0.0.1:1", Table: w.table, Log: quiet,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- w.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("Run: %v", err)
		}
	})
	select {
	case <-w.asked:
	case <-time.After(20 * time.Second):
		t.Fatal("the ACME server was not asked")
	}
	return w
}

// shown returns the certificate that a client gets when it asks for a name.
func shown(t *testing.T, config *tls.Config, name string, protocols ...string) (der []byte, err error) {
	t.Helper()
	a, b := net.Pipe()
	defer func() { _, _ = a.Close(), b.Close() }()
	go func() {
		_ = tls.Server(a, config).HandshakeContext(t.Context())
		_ = a.Close()
	}()
	client := tls.Client(b, &tls.Config{InsecureSkipVerify: true, ServerName: name, NextProtos: protocols})
	if err := client.HandshakeContext(t.Context()); err != nil {
		return nil, err
	}
	return client.ConnectionState().PeerCertificates[0].Raw, nil
}

// TestServerThatRefusesStopsNothing: health checks work with a temporary certificate, and the damaged record was ordered again.
func TestServerThatRefusesStopsNothing(t *testing.T) {
	w := withRefusingServer(t, func(server, name string) map[string][]byte {
		issuer := (&certmagic.ACMEIssuer{CA: server}).IssuerKey()
		return map[string][]byte{certmagic.StorageKeys.SiteCert(issuer, name): nil}
	})
	if der, err := shown(t, ServerConfig(nil, w.ACME), w.name); err != nil || !bytes.Equal(der, w.temporary.Certificate[0]) {
		t.Errorf("no temporary certificate: %v", err)
	}
	if in := w.InUse(); len(in) != 1 || !in[0].Expires.IsZero() {
		t.Errorf("in use: %+v", in)
	}
}

// TestOldCertificateIsUsedWhileTheServerRefuses to renew it.
func TestOldCertificateIsUsedWhileTheServerRefuses(t *testing.T) {
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	var old []byte
	w := withRefusingServer(t, func(server, name string) map[string][]byte {
		issuer := (&certmagic.ACMEIssuer{CA: server}).IssuerKey()
		old = writePairOf(t, cert, key, name, time.Now().Add(-caLifetime+time.Hour)) // an hour is left
		chain, _ := os.ReadFile(cert)
		private, _ := os.ReadFile(key)
		return map[string][]byte{
			certmagic.StorageKeys.SiteCert(issuer, name):       chain,
			certmagic.StorageKeys.SitePrivateKey(issuer, name): private,
			certmagic.StorageKeys.SiteMeta(issuer, name):       []byte(`{"sans":["` + name + `"]}`),
		}
	})
	config := ServerConfig(nil, w.ACME)
	for _, name := range []string{w.name, strings.ToUpper(w.name), "unknown.test", ""} {
		if der, err := shown(t, config, name); err != nil || !bytes.Equal(der, old) {
			t.Errorf("a client that asks for %q does not get the old certificate: %v", name, err)
		}
	}
	if in := w.InUse(); len(in) != 1 || in[0].Expires.IsZero() {
		t.Errorf("in use: %+v", in)
	}
}

// TestUnknownNamesCostNoLookUp in handshakes, challenges and requests.
func TestUnknownNamesCostNoLookUp(t *testing.T) {
	w := withRefusingServer(t, func(string, string) map[string][]byte { return map[string][]byte{} })
	config := ServerConfig(nil, w.ACME)
	if _, err := shown(t, config, "unknown.test"); err != nil {
		t.Error(err)
	}
	if _, err := shown(t, config, "unknown.test", alpn); err == nil {
		t.Error("a challenge for an unknown name was answered")
	}
	answer := httptest.NewRecorder()
	w.Handler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://unknown.test/.well-known/acme-challenge/x", nil))
	if answer.Code != http.StatusNotFound {
		t.Errorf("status %d", answer.Code)
	}
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	if slices.ContainsFunc(w.table.asked, func(name string) bool { return strings.Contains(name, "unknown") }) {
		t.Errorf("the table was asked for %q", w.table.asked)
	}
}

func TestCertificateFilesAreChosenByName(t *testing.T) {
	dir := t.TempDir()
	var certFiles, keyFiles []string
	ders := map[string][]byte{}
	for _, name := range []string{"a.test", "b.test"} {
		cert, key := filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key")
		ders[name] = writePairOf(t, cert, key, name, time.Now())
		certFiles, keyFiles = append(certFiles, cert), append(keyFiles, key)
	}
	files, err := LoadFiles(certFiles, keyFiles, quiet)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"a.test": "a.test", "b.test": "b.test", "c.test": "a.test", "": "a.test"} {
		if der, err := shown(t, ServerConfig(files, nil), name); err != nil || !bytes.Equal(der, ders[want]) {
			t.Errorf("a client that asks for %q does not get the certificate of %s: %v", name, want, err)
		}
	}
}

func TestLinesOfCertmagicGoToSlog(t *testing.T) {
	var out bytes.Buffer
	log := zap.New(slogCore{slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	log.With(zap.String("domain", "edge.test")).Error("order failed", zap.Error(errors.New("closed")), zap.Duration("after", time.Second))
	log.Info("lock acquired")
	log.Debug("choosing certificate")
	for _, want := range []string{`level=ERROR msg="certificates: order failed" domain=edge.test after=1s error=closed`, `level=DEBUG msg="certificates: lock acquired"`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %s in\n%s", want, &out)
		}
	}
	if strings.Contains(out.String(), "choosing") {
		t.Error("a line of each handshake is logged")
	}
}

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var testCacheDir string

func TestMain(m *testing.M) {
	testenv.SeedRapid()
	var err error
	if testCacheDir, err = os.MkdirTemp("", "trunkline-test-"); err != nil {
		panic(err)
	}
	// memberlist does not wait for its last probe, which ends within a second.
	probe := goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode")
	goleak.VerifyTestMain(m, probe, goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(testCacheDir)
		os.Exit(code)
	}))
}

// outputBuffer is a concurrency-safe buffer that tests can wait on.
type outputBuffer struct {
	mu      sync.Mutex
	b       strings.Builder
	copy    io.Writer     // optional second destination
	changed chan struct{} // closed by the next write, if a test is waiting
}

func (o *outputBuffer) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
	if o.copy != nil {
		_, _ = o.copy.Write(p)
	}
	return o.b.Write(p)
}

func (o *outputBuffer) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

func (o *outputBuffer) await(t *testing.T, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		o.mu.Lock()
		if strings.Contains(o.b.String(), text) {
			o.mu.Unlock()
			return
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		changed := o.changed
		o.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatalf("timed out waiting for %q in:\n%s", text, o)
		}
	}
}

// testCLI is a cli with captured output and its own environment and signals.
type testCLI struct {
	cli
	out, err outputBuffer
	signal   chan os.Signal
	hangup   chan os.Signal
}

func newTestCLI(stdin string, env ...string) *testCLI {
	values := make(map[string]string)
	for i := 0; i < len(env); i += 2 {
		values[env[i]] = env[i+1]
	}
	term := &testCLI{signal: make(chan os.Signal, 2), hangup: make(chan os.Signal, 1)}
	term.err.copy = os.Stderr // test/gate scans the test output for secrets
	term.cli = cli{
		stdin: strings.NewReader(stdin), stdout: &term.out, stderr: &term.err, signals: term.signal, hangups: term.hangup, env: values,
		cacheDir: func() (string, error) { return testCacheDir, nil },
	}
	return term
}

func runCLI(t *testing.T, term *testCLI, args ...string) int {
	t.Helper()
	return run(t.Context(), args, &term.cli)
}

func writeFile(t *testing.T, name, text string, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
	return path
}

// parseArgs parses a command line without running it.
func parseArgs(t *testing.T, term *testCLI, args ...string) (*commands, *flagResolver, error) {
	t.Helper()
	var g commands
	parser, src := newParser(&g, &term.cli)
	_, err := parser.Parse(args)
	return &g, src, err
}

// writeCertificate generates a self-signed certificate for localhost, and writes the certificate and its key as PEM files.
func writeCertificate(t *testing.T, certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"localhost"}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for file, block := range map[string]*pem.Block{certFile: {Type: "CERTIFICATE", Bytes: der}, keyFile: {Type: "PRIVATE KEY", Bytes: keyDER}} {
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func writeKeyFile(t *testing.T) string {
	t.Helper()
	text, err := trust.Generate("shop")
	if err != nil {
		t.Fatal(err)
	}
	return writeFile(t, "cluster.key", string(text), 0o600)
}

//go:build e2e

package transports

import (
	"context"
	"crypto/md5"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// cSharpRuntime is a runtime, and the build of testdata/csharp for it. `make csharp` builds both.
type cSharpRuntime struct{ tool, program string }

var (
	dotNet = cSharpRuntime{"dotnet", "../../.build/csharp/bin/Trunkline.Tests/release_net8.0/Trunkline.Tests.dll"}
	mono   = cSharpRuntime{"mono", "../../.build/csharp/bin/Trunkline.Tests/release_net48/Trunkline.Tests.exe"}

	cSharpTools = []string{dotNet.tool, mono.tool} // the build needs both
)

func cSharpClientKind(name string, runtime cSharpRuntime, scheme string) clientKind {
	return clientKind{name: name, transport: "websocket", tools: cSharpTools, open: func(w *fixture, at destination) driver {
		options := url.Values{"app": {at.app.ID}, "room": {at.room}, "token": {at.token}, "backendVersion": {at.backendVersion}, "region": {at.region}}
		for _, n := range at.nodes {
			addr := n.Client
			if scheme == "https" { // Mono matches a certificate's DNS names only
				_, port, _ := net.SplitHostPort(addr)
				addr = "localhost:" + port
			}
			options.Add("node", scheme+"://"+addr)
		}
		return w.cSharp[runtime].open(w.t, options)
	}}
}

// cSharpHost is a process that runs many players, because a runtime is slow to start. Each line in either direction begins with
// a player's ID.
type cSharpHost struct {
	stdin   io.Writer
	players sync.Map // maps an ID to its *cSharpPlayer
	lastID  atomic.Int32
}

func startCSharpHost(t *testing.T, runtime cSharpRuntime, caFile string) *cSharpHost {
	t.Helper()
	if _, err := os.Stat(runtime.program); err != nil {
		t.Fatalf("%v; run `make csharp`", err)
	}
	ca, err := os.ReadFile(caFile)
	harness.Check(t, err)
	block, _ := pem.Decode(ca)
	certificate, err := x509.ParseCertificate(block.Bytes)
	harness.Check(t, err)
	// Mono looks a root up by the MD5 hash of its subject.
	home, hash := t.TempDir(), md5.Sum(certificate.RawSubject)
	root := filepath.Join(home, ".mono/new-certs/Trust", fmt.Sprintf("%08x.0", binary.LittleEndian.Uint32(hash[:])))
	harness.Check(t, os.MkdirAll(filepath.Dir(root), 0o700))
	harness.Check(t, os.WriteFile(root, ca, 0o600))

	cmd, h := exec.Command(runtime.tool, runtime.program), new(cSharpHost)
	cmd.Env = append(os.Environ(), "HOME="+home, "XDG_CONFIG_HOME="+home, "SSL_CERT_FILE="+root, "SSL_CERT_DIR="+home, "no_proxy=*")
	h.stdin = harness.Start(t, runtime.tool, cmd, func(line string) {
		id, report, _ := strings.Cut(line, " ")
		if p, ok := h.players.Load(id); ok {
			p.(*cSharpPlayer).onLine(report)
		}
	}).Stdin
	return h
}

// open starts a player with the options of testdata/csharp/Player.cs.
func (h *cSharpHost) open(t *testing.T, options url.Values) *cSharpPlayer {
	p := &cSharpPlayer{stdin: h.stdin, id: fmt.Sprint(h.lastID.Add(1))}
	p.in = p
	h.players.Store(p.id, p)
	harness.Check(t, p.command("open "+options.Encode()))
	t.Cleanup(func() {
		h.players.Delete(p.id)
		_ = p.command("dispose")
	})
	return p
}

// cSharpPlayer is a program that shares its process with others.
type cSharpPlayer struct {
	program
	stdin io.Writer
	id    string
}

// Write sends whole lines to the host. A file serializes its writes, so the players' lines do not mix.
func (p *cSharpPlayer) Write(lines []byte) (int, error) {
	for line := range strings.Lines(string(lines)) {
		if _, err := io.WriteString(p.stdin, p.id+" "+line); err != nil {
			return 0, err
		}
	}
	return len(lines), nil
}

func (p *cSharpPlayer) command(line string) error {
	_, err := fmt.Fprintln(p, line)
	return err
}

func (p *cSharpPlayer) leave(ctx context.Context) error {
	if err := p.command("leave"); err != nil {
		return err
	}
	_, _, err := p.Wait(ctx, 0, func(e event) bool { return e.What == "left" })
	return err
}

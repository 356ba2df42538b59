package server

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// devConfig parses and validates the flags of `trunkline dev`. The default --bind-addr is localhost.
func devConfig(t *testing.T, args string) *DevConfig {
	t.Helper()
	var c DevConfig
	if !strings.Contains(args, "--bind-addr") {
		args += " --bind-addr localhost"
	}
	if _, err := kong.Must(&c).Parse(strings.Fields("--node-id dev " + args)); err != nil {
		t.Fatal(err)
	}
	if err := c.Check(); err != nil {
		t.Fatal(err)
	}
	return &c
}

func TestDevFallsBackToTemporaryCA(t *testing.T) {
	for _, cacheDir := range []func() (string, error){
		func() (string, error) { return "", errors.New("$HOME is not defined") },
		func() (string, error) { return writeFile(t, "file", "", 0o600), nil },
	} {
		var log bytes.Buffer
		ca, remove, err := devConfig(t, "").openCA(Process{CacheDir: cacheDir, Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(ca.File); err != nil || !strings.Contains(log.String(), "level=WARN") {
			t.Errorf("%v, logged %q", err, log.String())
		}
		remove()
		if _, err := os.Stat(ca.File); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the temporary CA is still there: %v", err)
		}
	}
}

func TestDevAlsoListensOnHTTPSPort(t *testing.T) {
	s := loopbackConfig()
	s.TLS, s.QUIC, s.ClientAddr = "both", true, ":8080"
	b := newSockets()
	defer b.close()
	failure := listenHTTPS(s, b, "0")
	if len(b.tcp["client"]) != 1 || len(b.udp["quic"]) != 1 || failure != "" {
		t.Fatalf("listens on %v, %q", b.addresses(), failure)
	}
	_, taken, _ := net.SplitHostPort(b.addresses()["client"][0])
	failure = listenHTTPS(s, b, taken)
	if len(b.tcp["client"]) != 1 || failure != "address already in use" {
		t.Errorf("a taken port: listens on %v, %q", b.addresses(), failure)
	}
	s.ClientAddr = ":8081" // a non-default port disables the extra listener
	listenHTTPS(s, b, "0")
	if len(b.tcp["client"]) != 1 {
		t.Errorf("listens on %v despite an explicit port", b.addresses())
	}
}

func TestDevCertificateCoversConfiguredHosts(t *testing.T) {
	c := devConfig(t, "--tls-name coordinator.hathora.dev,game.example --public-url https://edge.example:8443")
	got := strings.Join(c.certificateHosts(), " ")
	for _, want := range []string{"coordinator.hathora.dev", "game.example", "edge.example"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing: %s", want, got)
		}
	}
}

func TestAllowRemoteIsEnoughForOtherDevices(t *testing.T) {
	for args, want := range map[string]string{
		"":                           "", // an empty host binds all interfaces
		" --bind-addr 10.0.0.1":      "10.0.0.1",
		" --tunnel-addr 10.0.0.1:71": "127.0.0.1",
	} {
		c := devConfig(t, "--allow-remote"+args)
		if hosts, err := c.listenFlags()[0].hosts(c.BindAddr); err != nil || hosts[0].host != want {
			t.Errorf("--allow-remote%s: clients connect to %v, want %q: %v", args, hosts, want, err)
		}
	}
}

func TestBindAddrIsEnoughForASecondDevNode(t *testing.T) {
	for args, want := range map[string]string{
		"--bind-addr 127.0.0.9":                    "127.0.0.9",
		"--bind-addr 127.0.0.9 --admin-addr :7190": "127.0.0.9",
		"--bind-addr 0.0.0.0 --allow-remote":       "127.0.0.1",
	} {
		c := devConfig(t, args)
		for _, l := range c.listenFlags() {
			if hosts, err := l.hosts(c.BindAddr); l.tcp == "admin" && (err != nil || hosts[0].host != want) {
				t.Errorf("%s: the admin port is on %v, want %s: %v", args, hosts, want, err)
			}
		}
	}
}

func TestDevNodesGetOwnAddressesAndRegions(t *testing.T) {
	list := devConfig(t, "--nodes 4 --rtt us,eu,ap --data-dir /d --ports-file /p").nodeConfigs()
	if len(list) != 4 {
		t.Fatalf("%d nodes", len(list))
	}
	last := list[3]
	if last.NodeID != "dev-4" || last.Region != "us" || last.BindAddr[0] != "127.0.0.4" || last.AdminAddr != "127.0.0.4:7180" || last.DataDir != "/d/dev-4" || last.PortsFile != "/p.4" {
		t.Errorf("the last node: %+v", last)
	}
	if len(list[0].Join) != 0 || !slices.Equal(last.Join, []string{"127.0.0.1:7947"}) {
		t.Errorf("joins %v and %v", list[0].Join, last.Join)
	}
}

//go:build e2e

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestMain calls main if the first argument is a subcommand. This lets TestSmoke run the test binary as trunkline-bench.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		main()
		return
	}
	m.Run()
}

// TestSmoke runs each benchmark briefly against real nodes and checks that every row has a result.
func TestSmoke(t *testing.T) {
	if testing.Short() || runtime.GOOS != "linux" {
		t.Skip("starts real processes and reads /proc")
	}
	binary := filepath.Join(t.TempDir(), "trunkline")
	if out, err := exec.Command("go", "build", "-o", binary, "../trunkline").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	t.Run("cluster", func(t *testing.T) { smokeCluster(t, binary) })
	t.Run("crowd", func(t *testing.T) { smokeCrowd(t, binary) })
	t.Run("peers", func(t *testing.T) { smokePeers(t, binary) })
	t.Run("tick", func(t *testing.T) { smokeTick(t, binary) })
	t.Run("nginx", func(t *testing.T) { smokeNginx(t, binary) })
	t.Run("realtime", func(t *testing.T) { smokeRealtime(t, binary) })
	t.Run("world", func(t *testing.T) { smokeWorld(t, binary) })
	const brief = " --duration 20ms --warmup 0s"
	for line, wantRows := range map[string]int{
		"echo --nodes 2" + brief: 3,
		"transports --transport wss,tls,quic-datagrams,webtransport,udp-datagrams" + brief: 8,
		"requests" + brief:                                5,
		"uploads --megabytes 20":                          3,
		"fanout --window 2" + brief:                       2,
		"isolation --nodes 1" + brief:                     3,
		"storm --players 10 --duration 100ms --warmup 0s": 1,
		"cold-join --startup 10ms":                        2,
		"idle --duration 0s":                              2,
		"create --against " + binary:                      2,
	} {
		args := append(strings.Fields(line), "--binary", binary, "--conns=3", "--rounds=1", "--json")
		t.Run(args[0], func(t *testing.T) { smokeRows(t, args, wantRows) })
	}
}

func smokeRows(t *testing.T, args []string, wantRows int) {
	t.Parallel()
	if args[0] == "storm" && runtime.NumCPU() < 2 {
		t.Skip("needs two CPUs")
	}
	var progress bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0")
	cmd.Stderr = &progress
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	var rows []row
	if err := json.Unmarshal(out, &rows); err != nil || len(rows) != wantRows {
		t.Fatalf("got %d rows, want %d (error: %v)\n%s", len(rows), wantRows, err, out)
	}
	for _, r := range rows {
		if s := r.Samples[0]; s.P50Micros == 0 && s.MemoryMiB == 0 {
			t.Errorf("row %q has no result", r.Name)
		}
	}
}

func smokeCluster(t *testing.T, binary string) {
	t.Parallel()
	if out, err := exec.Command("unshare", "--map-root-user", "--net", "ss").CombinedOutput(); err != nil && os.Getenv("CI") == "" {
		t.Skipf("needs user namespaces and iproute2: %v: %s", err, out)
	}
	var progress bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], "cluster", "--binary", binary, "--nodes=2", "--duration=1s", "--steady=200ms", "--json")
	cmd.Stderr = &progress
	out, err := cmd.Output()
	var results []clusterResult
	if err != nil || json.Unmarshal(out, &results) != nil || len(results) != 1 || len(results[0].Figures) != 11 {
		t.Fatalf("%v\n%s\n%s", err, out, &progress)
	}
	for _, f := range results[0].Figures {
		if (strings.HasPrefix(f.Name, "idle traffic") || strings.HasPrefix(f.Name, "memory")) && f.Value <= 0 {
			t.Errorf("%s is %v", f.Name, f.Value)
		}
	}
}

// smokePeers runs one row for each peer and each metric.
func smokePeers(t *testing.T, binary string) {
	t.Parallel()
	chart := filepath.Join(t.TempDir(), "peers.svg")
	runPeers(t, binary, 3, 8, "--only=game-tls,broadcast,memory", "--clients=hathora", "--chart", chart)
	if svg, err := os.ReadFile(chart); !bytes.Contains(svg, []byte("against nats-server")) {
		t.Errorf("the chart lacks the broadcast (error: %v):\n%s", err, svg)
	}
}

// smokeTick runs both kinds of client, because each has its own backend.
func smokeTick(t *testing.T, binary string) {
	t.Parallel()
	runPeers(t, binary, 2, 4, "--only=tick")
}

func smokeNginx(t *testing.T, binary string) {
	t.Parallel()
	runPeers(t, binary, 3, 6, "--only=request,static,join-tls", "--clients=native")
}

func runPeers(t *testing.T, binary string, wantVerdicts, wantRows int, flags ...string) {
	for _, name := range []string{"haproxy", "nginx", "nats-server"} {
		if _, err := findProgram(name); err != nil && os.Getenv("CI") == "" {
			t.Skipf("needs %s", name)
		}
	}
	var progress bytes.Buffer
	args := []string{"peers", "--binary", binary, "--conns=20", "--rounds=1", "--duration=20ms", "--warmup=0s", "--json"}
	cmd := exec.CommandContext(t.Context(), os.Args[0], append(args, flags...)...)
	cmd.Stderr = &progress
	out, err := cmd.Output()
	var report peersReport
	if err != nil || json.Unmarshal(out, &report) != nil || len(report.Verdicts) != wantVerdicts || len(report.Measurements) != wantRows {
		t.Fatalf("%v\n%s\n%s", err, out, &progress)
	}
	for _, r := range report.Measurements {
		if s := r.Samples[0]; s.MemoryMiB == 0 || (s.CPUMicros == 0) != strings.HasPrefix(r.Name, "memory") {
			t.Errorf("row %q has the result %v", r.Name, s)
		}
	}
}

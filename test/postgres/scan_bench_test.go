//go:build e2e

package postgres

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	scanStateSize = 1 << 10
	// roomsPerAlarm says how rare alarms are. They are a year away, so the scan must load no room.
	roomsPerAlarm = 10
	probeInterval = 20 * time.Millisecond
)

// scanBackend has rooms that commit with each request. Its store is in Dir, or else in PostgreSQL.
type scanBackend struct {
	Tunnel, Secret   string
	Dir, URL, Prefix string
}

func (s *scanBackend) Run() error {
	var bucket store.Bucket = store.Dir(s.Dir)
	if s.Dir == "" {
		db, err := sql.Open("pgx", s.URL)
		if err != nil {
			return err
		}
		db.SetMaxOpenConns(10)
		db.SetMaxIdleConns(10)
		bucket = store.Postgres{DB: db, Prefix: s.Prefix}
	}

	backend, err := sdk.NewBackend(sdk.BackendConfig{Addrs: []string{s.Tunnel}, Plain: true, Secret: sdk.Secret(s.Secret), Store: bucket}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data = 0
			return nil
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, _ *http.Request, _ sdk.Caller) {
			r.Data = r.Data.(int) + 1
			fmt.Fprint(w, r.Data)
		},
		Alarm: func(*sdk.Room, sdk.AlarmInfo) error { return nil },
		Save:  func(r *sdk.Room) ([]byte, error) { return fmt.Append(nil, r.Data), nil },
	})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

// BenchmarkScan reports the time and memory that a new cluster needs to scan a store, and a running room's response times before and
// during the scan. `make bench-scan` runs it.
func BenchmarkScan(b *testing.B) {
	server, err := pgtest.Start(b.Context())
	harness.Check(b, err)
	b.Cleanup(server.Close)

	fill := map[string]func(*testing.B, int) scanBackend{
		"directory": fillDirectory,
		"postgres":  func(b *testing.B, rooms int) scanBackend { return fillPostgres(b, server.URL, rooms) },
	}
	for _, name := range []string{"postgres", "directory"} {
		for _, rooms := range []int{10_000, 100_000} {
			b.Run(fmt.Sprintf("%s/%d", name, rooms), func(b *testing.B) {
				backend := fill[name](b, rooms)
				for _, language := range []string{"go", "js"} {
					b.Run(language, func(b *testing.B) { measureScan(b, language, backend, rooms) })
				}
			})
		}
	}
}

// sampleRecords returns the records of a room without and with an alarm. A record does not name its room, so all rooms can share them.
func sampleRecords(b *testing.B) (records [2]store.File) {
	for i, alarm := range []int64{0, time.Now().AddDate(1, 0, 0).UnixMilli()} {
		bucket := new(membucket.Bucket)
		w, _, err := store.Open(b.Context(), bucket, 1, 1)
		harness.Check(b, err)
		harness.Check(b, w.Commit(b.Context(), store.State{Content: bytes.Repeat([]byte("x"), scanStateSize), Alarm: store.Alarm{Time: alarm}}))
		snapshot, err := store.ReadSnapshot(b.Context(), bucket, 1)
		harness.Check(b, err)
		records[i] = snapshot.Files[0]
	}
	return records
}

func randomFolder() string { return "room-" + wire.RoomID(rand.Uint64()).String() }

func fillDirectory(b *testing.B, rooms int) scanBackend {
	dir, records := b.TempDir(), sampleRecords(b)
	for i := range rooms {
		folder, record := filepath.Join(dir, randomFolder()), records[0]
		if i%roomsPerAlarm == 0 {
			record = records[1]
		}
		harness.Check(b, os.Mkdir(folder, 0o700))
		harness.Check(b, os.WriteFile(filepath.Join(folder, record.Name), record.Data, 0o600))
	}
	harness.Check(b, exec.Command("sync").Run()) // the running room's commits must not wait for these files
	return scanBackend{Dir: dir}
}

func fillPostgres(b *testing.B, url string, rooms int) scanBackend {
	db, err := sql.Open("pgx", url)
	harness.Check(b, err)
	defer db.Close()
	prefix, records := fmt.Sprint(rooms), sampleRecords(b)
	_, err = store.Check(b.Context(), store.Postgres{DB: db, Prefix: prefix})
	harness.Check(b, err)

	folders := make([]string, rooms)
	for i := range folders {
		folders[i] = randomFolder()
	}
	for i, part := range [][]string{folders[rooms/roomsPerAlarm:], folders[:rooms/roomsPerAlarm]} {
		const insert = "INSERT INTO trunkline_files (prefix, folder, name, data) SELECT $1, unnest($2::text[]), $3, $4"
		_, err = db.ExecContext(b.Context(), insert, prefix, part, records[i].Name, records[i].Data)
		harness.Check(b, err)
	}
	_, err = db.ExecContext(b.Context(), "ANALYZE trunkline_files")
	harness.Check(b, err)
	return scanBackend{URL: url, Prefix: prefix}
}

// scanRun is one measurement, with a new node and backend.
type scanRun struct {
	b       *testing.B
	app     harness.App
	node    *harness.Node
	backend *harness.Process
}

func measureScan(b *testing.B, language string, role scanBackend, rooms int) {
	r := scanRun{b: b, app: harness.NewApp("scan"), node: harness.NewCluster(b, 1, harness.NewServe, "--store-scan", "off").Start()[0]}
	role.Tunnel, role.Secret = r.node.Tunnel, r.app.Secret
	if language == "go" {
		r.backend = harness.StartRole(b, nil, "backend", &role, func(harness.Event) {})
	} else {
		config, _ := json.Marshal(role)
		r.backend = harness.Start(b, "backend", exec.Command("node", "scan_backend.mjs", string(config)), nil)
	}
	r.awaitBackend()

	start := time.Now()
	before := r.probeUntil(func() bool { return time.Since(start) > 3*time.Second })
	backendMiB := r.backend.PeakMemoryMiB()

	r.node.Stop()
	r.node.Args = append(r.node.Args, "--store-scan", "on")
	r.node.Start()
	nodeMiB := r.node.PeakMemoryMiB()
	r.awaitBackend()
	harness.WaitFor(b, "the scan", func() bool { return r.scan().State != admin.StoreScanPending })
	start = time.Now()
	during := r.probeUntil(func() bool { return r.scan().State == admin.StoreScanDone })
	took := time.Since(start)

	if scan := r.scan(); scan.Rooms < uint64(rooms) || scan.Found != uint64(rooms/roomsPerAlarm) || len(r.node.Rooms(r.app)) != 1 {
		b.Errorf("the scan is %+v, and %d rooms are loaded", scan, len(r.node.Rooms(r.app)))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took.Seconds(), "scan-s")
	b.ReportMetric(float64(r.backend.PeakMemoryMiB()-backendMiB), "backend-MiB")
	b.ReportMetric(float64(r.node.PeakMemoryMiB()-nodeMiB), "node-MiB")
	for name, sorted := range map[string][]time.Duration{"before": before, "during": during} {
		b.ReportMetric(sorted[len(sorted)/2].Seconds()*1000, name+"-p50-ms")
		b.ReportMetric(sorted[len(sorted)*99/100].Seconds()*1000, name+"-p99-ms")
		b.ReportMetric(sorted[len(sorted)-1].Seconds()*1000, name+"-max-ms")
	}
}

func (r scanRun) awaitBackend() {
	harness.WaitFor(r.b, "the backend", func() bool {
		for _, backend := range r.node.Backends(r.app) {
			return backend.Connected
		}
		return false
	})
}

func (r scanRun) scan() admin.StoreScan {
	for _, backend := range r.node.Backends(r.app) {
		return *backend.StoreScan
	}
	r.b.Fatal("the backend is gone")
	return admin.StoreScan{}
}

// probe returns the time of one request to a running room, which includes a commit.
func (r scanRun) probe() time.Duration {
	req, err := http.NewRequestWithContext(r.b.Context(), http.MethodPost, "/", nil)
	harness.Check(r.b, err)
	start := time.Now()
	response, err := sdk.FetchRoom(sdk.FetchConfig{URL: "http://" + r.node.Client, Secret: sdk.Secret(r.app.Secret)}, "Probe", req)
	harness.Check(r.b, err)
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		r.b.Fatalf("the running room responds with %s", response.Status)
	}
	return time.Since(start)
}

// probeUntil returns the sorted times of requests to the running room. It leaves out the first, which may load the room.
func (r scanRun) probeUntil(isDone func() bool) (times []time.Duration) {
	r.probe()
	for len(times)%5 != 0 || len(times) == 0 || !isDone() {
		time.Sleep(probeInterval) // the probe's pace
		times = append(times, r.probe())
	}
	slices.Sort(times)
	return times
}

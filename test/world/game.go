package world

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// The game, whose twin in JavaScript is testdata/backend.mjs. All its messages are text, and BACKEND is the backend's name:
//
//	a join            is answered by "hello BACKEND"
//	"tick"            starts the messages "tick MICROSECONDS", which have the time at which they were sent
//	"alarm"           sets the room's alarm
//	any other TEXT    is answered by "TEXT BACKEND"
//	a request ?size=N is answered by BACKEND, padded to N bytes
const (
	TickInterval = time.Second / 30
	tickSize     = 200
	alarmAfter   = 10 * time.Second
	releaseAfter = time.Second
)

const configVariable = "WORLD_BACKEND"

type backendConfig struct {
	Name, Node, App, Secret, Store, CertFile string
	PoolSize                                 int
}

func (c backendConfig) openStore() (store.Bucket, error) {
	switch {
	case c.Store == NoStore:
		return nil, nil
	case strings.HasPrefix(c.Store, "postgres:"):
		db, err := openPool(c.Store, c.PoolSize)
		return store.Postgres{DB: db, Prefix: c.App}, err
	}
	return store.Dir(c.Store), nil
}

func tickMessage() []byte {
	return fmt.Appendf(nil, "tick %-*d", tickSize-len("tick "), time.Now().UnixMicro())
}

func answerRequest(w http.ResponseWriter, req *http.Request, backend string) {
	size, _ := strconv.Atoi(req.URL.Query().Get("size"))
	body := make([]byte, max(size, len(backend)))
	copy(body, backend)
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(body)
}

// RunBackend runs the game on the Go SDK, in a process that a World has started with BackendCommand.
func RunBackend(ctx context.Context) error {
	var c backendConfig
	if err := json.Unmarshal([]byte(os.Getenv(configVariable)), &c); err != nil {
		return fmt.Errorf("decode %s: %w", configVariable, err)
	}
	roots, err := readRoots(c.CertFile)
	if err != nil {
		return err
	}
	bucket, err := c.openStore()
	if err != nil {
		return err
	}
	config := sdk.BackendConfig{
		Addrs: []string{c.Node}, RootCAs: roots, Secret: sdk.Secret(c.Secret), BackendName: c.Name,
		Log:        slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		OnAttached: func(addr string) { fmt.Println("attached", addr) },
	}
	if bucket != nil {
		config.Store = bucket
		config.ReleaseAfter = releaseAfter
	}
	config.NoStore = bucket == nil
	backend, err := sdk.NewBackend(config, gameHandlers(c.Name))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		subprocess.WaitForParent(ctx)
		cancel()
	}()
	return backend.Run(ctx)
}

func gameHandlers(name string) sdk.Handlers {
	return sdk.Handlers{
		NewRoom: func(*sdk.Room, string, []byte) error { return nil },
		Join:    func(_ *sdk.Room, s *sdk.Session) error { return s.Send([]byte("hello " + name)) },
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			// A player notices each of these failures by a missing message.
			switch string(data) {
			case "tick":
				r.Every(TickInterval, func(time.Duration) { _ = r.Broadcast(tickMessage()) })
			case "alarm":
				_ = r.SetAlarm(time.Now().Add(alarmAfter))
			default:
				_ = from.Send(fmt.Appendf(nil, "%s %s", data, name))
			}
		},
		Request: func(_ *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) { answerRequest(w, req, name) },
		Alarm: func(r *sdk.Room, _ sdk.AlarmInfo) error {
			fmt.Println("alarm", r.ID())
			return nil
		},
		Gone: func(r *sdk.Room) { fmt.Println("released", r.ID()) },
		Save: func(*sdk.Room) ([]byte, error) { return []byte("content"), nil },
	}
}

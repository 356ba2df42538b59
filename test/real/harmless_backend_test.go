//go:build e2e

package real

import (
	"context"
	"crypto/x509"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// harmlessBackend is one backend for each secret, none of which ever crashes. A room whose name starts with "match" emits "tick", with
// the index of its secret. The load of "slow-load", and the message "question" in "slow-message", emit "began". In the Mode "slow" they
// then outlast the process. In the Mode "throws", each tick fails. JavaScript also has the modes "blocks" and "busy".
type harmlessBackend struct {
	Tunnel                       string
	Secrets                      []string
	CertFile, Dir, Mode, Version string
}

func (b *harmlessBackend) Run() error {
	var attached sync.WaitGroup
	var running errgroup.Group
	for app, secret := range b.Secrets {
		attached.Add(1)
		noteAttached := sync.OnceFunc(attached.Done)
		cfg := sdk.BackendConfig{
			Addrs: []string{b.Tunnel}, Plain: b.CertFile == "", RootCAs: readCertificates(b.CertFile), Secret: sdk.Secret(secret),
			Version: b.Version, Grace: 200 * time.Millisecond, Log: slog.New(slog.NewTextHandler(postponementLog{}, nil)), OnAttached: func(string) { noteAttached() },
		}
		if b.Dir != "" {
			cfg.Store = store.Dir(b.Dir)
		}
		cfg.NoStore = cfg.Store == nil
		backend, err := sdk.NewBackend(cfg, b.handlers(app))
		if err != nil {
			return err
		}
		running.Go(func() error { return backend.Run(context.Background()) })
	}
	attached.Wait()
	harness.Emit(harness.Event{Op: "attached"})
	return running.Wait()
}

func (b *harmlessBackend) handlers(app int) sdk.Handlers {
	return sdk.Handlers{
		Load: func(r *sdk.Room) error {
			if r.Name() == "slow-load" {
				b.slowCall("load")
			}
			if strings.HasPrefix(r.Name(), "match") {
				r.Every(time.Second/30, func(time.Duration) { b.tick(app) })
			}
			return nil
		},
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			if string(data) != "question" {
				return
			}
			if r.Name() == "slow-message" {
				b.slowCall("message")
			}
			_ = from.Send([]byte("answer"))
		},
		Save: func(*sdk.Room) ([]byte, error) { return nil, nil },
	}
}

func (b *harmlessBackend) tick(app int) {
	harness.Emit(harness.Event{Op: "tick", N: app})
	if b.Mode == "throws" {
		panic("a bug in the tick")
	}
}

func (b *harmlessBackend) slowCall(handler string) {
	harness.Emit(harness.Event{Op: "began", Text: handler})
	if b.Mode == "slow" {
		select {} // until the process ends
	}
}

// readCertificates returns nil without a file.
func readCertificates(file string) *x509.CertPool {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	return pool
}

// postponementLog emits "postponed" for each line of a log that reports a postponed call.
type postponementLog struct{}

func (postponementLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "was running in a crash") {
		harness.Emit(harness.Event{Op: "postponed"})
	}
	return os.Stderr.Write(line)
}

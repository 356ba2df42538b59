package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

const (
	stormPerRoom     = 10
	stormMessageSize = 64
	// maxStormWarmup is the largest valid --warmup. It is half the time for which a node keeps a session, so waiting clients can resume.
	maxStormWarmup = 5 * time.Second
)

// stormCommand measures the round trips of connected players while other clients reconnect all at once.
type stormCommand struct {
	runFlags
	timingFlags
	Conns   positiveInt `default:"1500" help:"Number of TLS clients that reconnect."`
	Players positiveInt `default:"200" help:"Number of clients that keep playing."`
	Rate    positiveInt `default:"20" help:"Number of round trips per player and second."`
	Quota   float64     `placeholder:"CPUS" help:"CPU quota of a cgroup for the node, such as 0.5 or 1. Needs root. Default: no cgroup, and one CPU for the node alone."`
}

func (c *stormCommand) Validate() error {
	switch {
	case c.Quota != 0 && !(c.Quota >= minQuota):
		return fmt.Errorf("invalid --quota %v: must be at least %v", c.Quota, minQuota)
	case c.Duration <= 0:
		return fmt.Errorf("invalid --duration %v: must be positive", c.Duration)
	case c.Warmup > maxStormWarmup:
		return fmt.Errorf("invalid --warmup %v: must be at most %v, so that the sessions can resume", c.Warmup, maxStormWarmup)
	}
	return nil
}

func (c *stormCommand) Run(ctx context.Context, out io.Writer) error {
	if c.Quota == 0 {
		launcher, err := reserveCPU(ctx)
		if err != nil {
			return err
		}
		return c.runWith(ctx, out, "one CPU", launcher)
	}
	group, err := newCgroup(c.Quota)
	if err != nil {
		return err
	}
	err = c.runWith(ctx, out, fmt.Sprint("quota ", c.Quota), group.launcher())
	return errors.Join(err, group.remove())
}

func (c *stormCommand) runWith(ctx context.Context, out io.Writer, label string, launcher []string) error {
	r := c.binaryRow(label, func(ctx context.Context, e *environment, binary string) (sample, error) {
		defer e.group.Kill()
		e.group.Launcher = launcher
		return c.measure(ctx, e, binary)
	})
	return c.run(ctx, out, r.withAgainst())
}

func (c *stormCommand) measure(ctx context.Context, e *environment, binary string) (sample, error) {
	certificate := filepath.Join(e.dir, certificateFile)
	if err := writeRSACertificate(certificate); err != nil {
		return sample{}, err
	}
	s, err := e.startCluster(ctx, binary, 1, false, "--tls-cert", certificate, "--tls-key", certificate)
	if err != nil {
		return sample{}, err
	}

	t, err := e.startApp(ctx, s, transportNamed("ws"), backendCommand{Native: true})
	if err != nil {
		return sample{}, err
	}
	conns, err := t.connectAll(ctx, int(c.Players), stormPerRoom)
	if err != nil {
		return sample{}, err
	}

	l := newWorkload(ctx, loadFlags{stormMessageSize, c.timingFlags}, conns)
	defer l.close()
	l.startReceivers()
	clients, err := e.startChild(ctx, []string{"storm-clients", s.clientAddr, t.api.App, certificate, fmt.Sprint(c.Conns)})
	if err != nil {
		return sample{}, err
	}
	l.startSender(float64(c.Rate))
	return l.measureStorm(s, clients)
}

// measureStorm waits for the warmup, tells the disconnected clients to reconnect all at once, and measures the connected players' round
// trips that are due in the next l.Duration, however late they end. The players go on until all clients are back. It returns the
// percentiles of the round trips, and the time until the last client was back.
func (l *workload) measureStorm(s *server, clients *subprocess.Process) (sample, error) {
	if !chans.Sleep(l.ctx, l.Warmup) {
		return sample{}, context.Cause(l.ctx)
	}

	l.recordBefore = l.elapsed() + l.Duration
	l.recording.Store(true)
	if _, err := fmt.Fprintln(clients.Stdin); err != nil {
		return sample{}, fmt.Errorf("start the storm: %w; output: %s", err, clients.Tail())
	}
	if err := l.waitAndProfile(s); err != nil {
		return sample{}, err
	}

	var result sample
	for result.BackMicros == 0 {
		if !clients.Running() {
			return sample{}, fmt.Errorf("the reconnecting clients have failed: %s", clients.Tail())
		}
		if !chans.Sleep(l.ctx, 20*time.Millisecond) {
			return sample{}, context.Cause(l.ctx)
		}
		result.BackMicros = numberAfter([]byte(clients.Tail()), allBackLabel)
	}

	_, err := l.drain()
	result.P50Micros, result.P99Micros = l.latencies.percentiles()
	return result, err
}

// writeRSACertificate writes a new self-signed certificate and its RSA key to one PEM file. Of the common kinds of key, RSA makes
// handshakes most costly for a server.
func writeRSACertificate(path string) error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	cert, err := selfSign(key)
	if err != nil {
		return err
	}
	return writeCertificate(path, cert)
}

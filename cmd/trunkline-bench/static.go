package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	// siteDir is the static site within an environment's directory, and staticFile is the URL path of its only file.
	siteDir    = "site"
	staticFile = "/assets/app.js"
	// siteAge is how old the site is when a measurement starts. A node caches nothing about a file that has just changed.
	siteAge = 2100 * time.Millisecond
)

// staticTransport gets files from the client port over HTTP/2.
var staticTransport = transport{name: "h2", tls: true, http2: true}

// staticEntries compares a node's --static with nginx. Each client has one connection, with l.window requests in flight.
func (c *peersCommand) staticEntries(l contestLoad) []entry {
	measure := func(ctx context.Context, s *server) (sample, error) {
		w := newWorkload(ctx, loadFlags{l.size, c.timingFlags}, nil)
		defer w.close()
		for range l.conns {
			client := &http.Transport{TLSClientConfig: s.tls.Clone(), ForceAttemptHTTP2: true, MaxConnsPerHost: 1}
			defer client.CloseIdleConnections()
			for range l.window {
				w.repeat(func() error { return getFile(w.ctx, client, "https://"+s.clientAddr+staticFile, w.template) })
			}
		}
		return w.measure(s)
	}

	ours := c.binaryRow(staticTransport.name, func(ctx context.Context, e *environment, binary string) (sample, error) {
		defer e.group.Kill()
		if err := e.writeSite(l.size); err != nil {
			return sample{}, err
		}
		written := time.Now()
		s, err := e.startCluster(ctx, binary, 1, false, "--static", filepath.Join(e.dir, siteDir))
		if err != nil {
			return sample{}, err
		}
		chans.Sleep(ctx, siteAge-time.Since(written))
		return measure(ctx, s)
	})
	peer := &row{Name: nginx.name, measure: func(ctx context.Context, e *environment) (sample, error) {
		if err := e.writeSite(l.size); err != nil {
			return sample{}, err
		}
		t, err := nginx.start(ctx, e, staticTransport, "")
		if err != nil {
			return sample{}, err
		}
		return measure(ctx, t.server)
	}}
	return []entry{{clients: httpClients, ours: ours, peers: []*row{peer}}}
}

// writeSite creates the static site. It lets other users read it, because nginx's workers give up root.
func (e *environment) writeSite(size int) error {
	path := filepath.Join(e.dir, siteDir, staticFile)
	return errors.Join(os.Chmod(e.dir, 0o711), os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, newTemplate(size), 0o644))
}

// getFile requests a file as a browser does, and fails unless the response is the wanted content in HTTP/2.
func getFile(ctx context.Context, client http.RoundTripper, url string, want []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept-Encoding", "gzip, deflate, br, zstd")
	resp, err := client.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || resp.ProtoMajor != 2 || !bytes.Equal(body, want)) {
		return fmt.Errorf("unexpected response: %s %s: %.100q", resp.Proto, resp.Status, body)
	}
	return err
}

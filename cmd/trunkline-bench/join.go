package main

import (
	"context"
	"crypto/tls"
	"errors"
	"sync/atomic"
)

// joinPerRoom is the number of clients in each room of the contests that measure joins.
const joinPerRoom = 10

// browserCurves are the key exchanges for which browsers send a key share. By default, Go would make a server without the first one use
// P-384, which costs several times as much as X25519.
var browserCurves = []tls.CurveID{tls.X25519MLKEM768, tls.X25519}

// joinEntries compares the joins of wss clients that have a TLS ticket with their WebSocket upgrades through nginx.
func (c *peersCommand) joinEntries(l contestLoad) []entry {
	measure := func(ctx context.Context, t *target) (sample, error) {
		return t.measureJoins(ctx, int(l.conns), l.curves)
	}
	return c.webSocketEntries(l, backendCommand{}, measure, nginx.row(l.webSocket(hathoraClients), measure))
}

// measureJoins measures n joins that resume a TLS session, and fails if one needs a full handshake. The rooms exist beforehand, and the
// node has their users' tokens in its cache.
func (t *target) measureJoins(ctx context.Context, n int, curves []tls.CurveID) (sample, error) {
	if t.api.App != "" {
		if err := t.ensureUsersAndRooms(ctx, joinPerRoom, (n+joinPerRoom-1)/joinPerRoom); err != nil {
			return sample{}, err
		}
	}

	var resumed atomic.Int64
	t.tls = t.tls.Clone()
	t.tls.NextProtos = nil // the API's client has added HTTP/2
	t.tls.CurvePreferences = curves
	t.tls.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	t.tls.VerifyConnection = func(state tls.ConnectionState) error {
		if state.DidResume {
			resumed.Add(1)
		}
		return nil
	}
	warmup, err := t.connectAll(ctx, min(n, 2*concurrency), joinPerRoom)
	if err != nil {
		return sample{}, err
	}
	defer closeAll(warmup)
	resumed.Store(0)

	var conns []*conn
	result, err := t.measureRate(ctx, func() (_ int64, err error) {
		conns, err = t.connectAll(ctx, n, joinPerRoom)
		return int64(n), err
	})
	closeAll(conns)
	if err == nil && resumed.Load() != int64(n) {
		err = errors.New("the server has rejected a TLS ticket")
	}
	return result, err
}

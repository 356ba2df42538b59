package main

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

const probeTimeout = 2 * time.Second

// nodeState says how usable a probed node is for a command. Higher is better: silent, responding, joined, ready.
type nodeState int

const (
	nodeSilent nodeState = iota
	nodeResponds
	nodeJoined // the node has the cluster's table, but is draining or has lost the quorum
	nodeReady
)

// firstReachable returns the client of the first node that is ready. If none is ready, it returns the client of the responding node
// with the best nodeState, or else the last client. clients must not be empty.
func firstReachable(ctx context.Context, clients []*admin.Client) *admin.Client {
	var best *admin.Client
	bestState := nodeSilent
	last := clients[len(clients)-1]
	for _, c := range clients {
		if c == last && best == nil { // no probe is needed: the command's own request reports what is wrong with the last node
			break
		}

		state := probe(ctx, c)
		if state == nodeReady {
			return c
		}
		if state > bestState {
			best, bestState = c, state
		}
	}
	return cmp.Or(best, last)
}

func probe(ctx context.Context, c *admin.Client) nodeState {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	readiness, err := c.Readiness(ctx)
	failure, _ := errors.AsType[*admin.Failure](err)
	if failure != nil && failure.Status < http.StatusInternalServerError {
		// The node has refused the detailed readiness, so use the short health check, which is open to everybody.
		err = c.CheckHealth(ctx)
		readiness.Ready = err == nil
	}

	switch {
	case readiness.Ready:
		return nodeReady
	case err != nil && failure == nil:
		return nodeSilent
	}

	if _, err := c.Viewer(ctx); err == nil {
		return nodeJoined
	}
	return nodeResponds
}

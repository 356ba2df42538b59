package client

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// redirectBatches is the number of batches into which Redirect divides the clients.
	redirectBatches = 20
	// maxRedirectGrace limits how long the last batch may take to connect elsewhere, before Redirect closes it by force.
	maxRedirectGrace = 2 * time.Second
	drainPoll        = 10 * time.Millisecond
)

// leavesSafely reports whether a client has FeatureWaiting, and so keeps its connection after GoAway until another node has accepted it.
// Other clients disconnect at once, and would be left without a node if the quorum is lost.
func leavesSafely(c *client) bool { return c.transport.hasFeature(wire.FeatureWaiting) }

// AskToLeave sends GoAway to those clients of the matching rooms that leave safely (see leavesSafely), unless they have already got one.
// It closes no connection.
func (s *Server) AskToLeave(matches func(wire.AppID, wire.RoomID) bool) {
	for _, c := range s.wheel.all() {
		if leavesSafely(c) && !c.sentGoAway.Load() && matches(c.app, c.expiry.room) {
			c.sendGoAway()
		}
	}
}

// SendAway ends the matching rooms' endless HTTP responses. It also sends away those of their clients that do not leave safely (see
// leavesSafely) and have got no GoAway yet: a native client gets GoAway, and any other is closed with CodeGoingAway.
func (s *Server) SendAway(matches func(wire.AppID, wire.RoomID) bool) {
	for _, c := range s.wheel.all() {
		switch {
		case leavesSafely(c) || c.sentGoAway.Load() || !matches(c.app, c.session.RoomID()):
		case c.transport.isNative():
			c.sendGoAway()
		default:
			c.Close(wire.CodeGoingAway, "")
		}
	}

	for _, stream := range s.requests.Streams() {
		if matches(stream.Room()) {
			stream.SendAway()
		}
	}
}

// Clients returns the number of joined clients with and without an SDK. Each upload, download or stream counts as a client without an SDK.
func (s *Server) Clients() (withSDK, withoutSDK int) {
	for _, c := range s.wheel.all() {
		if c.transport.isNative() {
			withSDK++
		} else {
			withoutSDK++
		}
	}
	return withSDK, withoutSDK + s.requests.CountLong()
}

// Redirect sends up to limit clients, chosen at random, to other nodes, in equal batches over the duration spread. Native clients get
// GoAway, and without force only they are chosen. Redirect returns the context's error if ctx ends first.
//
// With force, it also closes other clients and endless HTTP responses, each in its batch, and gives uploads and downloads
// Config.FinishWithin to end. After the last batch, it waits for at most half of spread or maxRedirectGrace, whichever is shorter, and then
// closes the chosen clients that remain.
func (s *Server) Redirect(ctx context.Context, limit int, spread time.Duration, force bool) error {
	all := slices.DeleteFunc(s.wheel.all(), func(c *client) bool { return !force && !c.transport.isNative() })
	// Choose at random, so that clients that ignore GoAway cannot fill every call's limit.
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	all = all[:min(limit, len(all))]

	var streams []request.Stream
	if force {
		streams = s.requests.Streams()
		s.requests.LimitTransfers()
		streams = streams[:min(limit-len(all), len(streams))]
	}

	for i := range redirectBatches {
		for _, stream := range batch(streams, i) {
			stream.SendAway()
		}
		for _, c := range batch(all, i) {
			if c.transport.isNative() {
				c.sendGoAway()
			} else {
				c.Close(wire.CodeGoingAway, "")
			}
		}

		if len(all)+len(streams) == 0 || spread <= 0 {
			continue
		}
		slept := chans.Sleep(ctx, spread/redirectBatches)
		if !slept {
			return ctx.Err()
		}
	}

	if !force {
		return nil
	}
	for end := time.Now().Add(min(spread/2, maxRedirectGrace)); time.Now().Before(end) && slices.ContainsFunc(all, (*client).isOpen); {
		slept := chans.Sleep(ctx, drainPoll)
		if !slept {
			return ctx.Err()
		}
	}
	closeGoingAway(all)
	return nil
}

// batch divides a slice into redirectBatches parts, and returns part i. It counts from the end, so that part 0 has at least one element.
func batch[T any](all []T, i int) []T {
	return all[len(all)*(redirectBatches-1-i)/redirectBatches : len(all)*(redirectBatches-i)/redirectBatches]
}

// Drain redirects all clients by force over the duration spread, and then refuses new requests. It keeps sending away the remaining clients
// and requests, and returns nil once all have ended and their responses have been delivered, or the context's error if ctx ends first.
func (s *Server) Drain(ctx context.Context, spread time.Duration) error {
	if err := s.Redirect(ctx, math.MaxInt, spread, true); err != nil {
		return err
	}
	s.requests.RefuseNew()
	for s.wheel.len() > 0 || s.requests.HasOpen() || s.owesResponses() {
		slept := chans.Sleep(ctx, drainPoll)
		if !slept {
			return ctx.Err()
		}
		closeGoingAway(s.wheel.all())
		s.requests.SendAllAway()
	}
	return nil
}

// AwaitResponses waits up to Config.Linger until the responses to requests that the router has ended have reached their clients. Call it
// before Run closes their connections.
func (s *Server) AwaitResponses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Linger)
	defer cancel()
	for s.owesResponses() {
		slept := chans.Sleep(ctx, drainPoll)
		if !slept {
			return
		}
	}
}

// CancelDrain accepts requests again after Drain, and lifts the time limit of the open ones.
func (s *Server) CancelDrain() { s.requests.CancelDrain() }

func closeGoingAway(clients []*client) {
	for _, c := range clients {
		c.Close(wire.CodeGoingAway, "")
	}
}

// owesResponses reports whether the end of a response has yet to reach its client.
func (s *Server) owesResponses() bool {
	return slices.ContainsFunc(s.conns.lent(), func(p *prelude) bool { return p.http.Load().OwesResponse() })
}

func (s *Server) isDraining() bool { return s.deps.Draining != nil && s.deps.Draining() }

// sendHTTP2Away sends GOAWAY on all HTTP/2 connections, so that their clients send the next request to another node.
func (s *Server) sendHTTP2Away() {
	for _, p := range s.conns.lent() {
		p.http.Load().GoAway()
	}
}

package client

import (
	"fmt"

	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file counts sessions and requests against the limits of their apps.

// appPlaces is what a session or a request holds of Config.ConnsPerApp and Config.UnlistedConns.
type appPlaces struct{ ofApp, ofUnlisted ratelimit.Place }

func (s *Server) isListed(app wire.AppID) bool { return s.deps.IsListed == nil || s.deps.IsListed(app) }

// consumerOf returns the parties against which a session or a request counts in all that it shares with others.
func (s *Server) consumerOf(q *JoinRequest) ratelimit.Consumer {
	return ratelimit.AppConsumer(q.App, s.isListed(q.App)).InRoom(uint64(q.Room)).AsUser(q.User).From(q.Addr)
}

// acquireApp returns the places of a session or a request, or else the reason for its refusal.
func (s *Server) acquireApp(app wire.AppID, consumer ratelimit.Consumer) (places appPlaces, refusal string) {
	places.ofApp = s.perApp.Acquire(app, s.cfg.ConnsPerApp, consumer.Within(ratelimit.App))
	if !places.ofApp.Taken() {
		return appPlaces{}, s.reasonAppFull()
	}
	if !consumer.Has(ratelimit.Strangers) {
		return places, ""
	}
	places.ofUnlisted = s.unlisted.Acquire(struct{}{}, s.cfg.UnlistedConns, consumer.Within(ratelimit.Strangers))
	if !places.ofUnlisted.Taken() {
		s.releaseApp(app, places)
		return appPlaces{}, fmt.Sprintf("Too many connections of unlisted apps; the limit is %d; see 'trunkline apps create'", s.cfg.UnlistedConns)
	}
	return places, ""
}

func (s *Server) releaseApp(app wire.AppID, places appPlaces) {
	s.unlisted.Release(struct{}{}, places.ofUnlisted)
	s.perApp.Release(app, places.ofApp)
}

func (s *Server) appFull(app wire.AppID) bool {
	return s.cfg.ConnsPerApp > 0 && s.perApp.Used(app) >= s.cfg.ConnsPerApp
}

func (s *Server) reasonAppFull() string {
	return fmt.Sprintf("Too many connections for this app; the limit is %d (--limit-conns-per-app)", s.cfg.ConnsPerApp)
}

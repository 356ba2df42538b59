package client

import (
	"github.com/trunkline-edge/trunkline/internal/hostroute"
)

// This file applies an app's routes to clients that hold a token, wherever they enter. The app's own servers are exempt, because
// they have the secret with which they could sign any token.

const reasonExclusive = "The app has closed /room/ and /agent/; use its own host"

func (s *Server) routesFor(claims *Claims) hostroute.App {
	if s.deps.AppRoutes == nil || claims.Server {
		return hostroute.App{}
	}
	return s.deps.AppRoutes(claims.App)
}

// closesSharedPaths reports whether a token's consumer must not use /room/ and /agent/.
func (s *Server) closesSharedPaths(claims *Claims) bool { return s.routesFor(claims).Exclusive }

// roomRules returns the JoinRequest.RoomRules of a token's consumer.
func (s *Server) roomRules(claims *Claims) []byte {
	if claims.Room == "" {
		return nil
	}
	return s.routesFor(claims).RoomRules
}

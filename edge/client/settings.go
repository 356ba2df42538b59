package client

import "github.com/trunkline-edge/trunkline/wire"

// AppSettings are an app's settings, combined with the node's defaults.
type AppSettings struct {
	// MaxBody is the size limit of a request body that streams, in bytes, and MaxBodyFlag the flag that has set it.
	MaxBody     int64
	MaxBodyFlag string
	// MaxAgentMessage is the size limit of a plain WebSocket client's message to a server behind an agent, in bytes.
	MaxAgentMessage int
	// Compression allows permessage-deflate, also where no server behind an agent has accepted it.
	Compression bool
}

// settingsOf returns an app's settings. Without Deps.Settings, its size limit for messages applies to everything.
func (s *Server) settingsOf(app wire.AppID) AppSettings {
	if s.deps.Settings != nil {
		return s.deps.Settings(app)
	}
	_, maxMessage := s.deps.Policy(app)
	return AppSettings{MaxBody: int64(maxMessage), MaxBodyFlag: "--max-message", MaxAgentMessage: maxMessage}
}

// warnOfSize logs a refusal with 1009 or 413. reason names the limit and its setting.
func (s *Server) warnOfSize(app wire.AppID, reason string) {
	s.sizeWarning.Warn("refused input above a size limit", "app", app.String(), "reason", reason)
}

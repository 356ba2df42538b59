package client

import (
	"bytes"
	"io"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/websocket/deflate"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the responses that complete the upgrade of a WebSocket.

// acceptDeflate returns the answer to the extensions of an upgrade that no backend sees, or "" for no compression.
func acceptDeflate(settings AppSettings, h *http1.Request) string {
	if !settings.Compression {
		return ""
	}
	return deflate.Accept(h.List(deflate.Header))
}

// switchProtocols completes or rejects the WebSocket upgrade request in raw. It accepts no subprotocol but the given one,
// which may be empty, and reports whether that was negotiated. extension is the result of acceptDeflate.
func (hs *handshake) switchProtocols(raw []byte, protocol, extension string) (negotiated, ok bool) {
	up := ws.Upgrader{}
	if extension != "" {
		up.Header = ws.HandshakeHeaderBytes(wire.AppendHeader(nil, deflate.Header, extension))
	}
	if protocol != "" {
		up.Protocol = func(p []byte) bool { return string(p) == protocol }
	}
	result, err := up.Upgrade(struct {
		io.Reader
		io.Writer
	}{bytes.NewReader(raw), hs.nc})
	if err != nil {
		hs.countFailure("bad_upgrade")
		hs.closeGracefully()
		return false, false
	}
	return result.Protocol != "", true
}

// switchProtocols queues the response that completes an upgrade which the backend has accepted. headers are the backend's, as the
// client may see them.
func (p *pendingSocket) switchProtocols(flags wire.ResponseFlags, headers []byte) {
	settings := p.t.c.srv.settingsOf(p.t.c.app)
	var extension string
	if settings.Compression || flags&wire.ResponseDeflate != 0 {
		extension = deflate.Accept(p.extensions)
	}
	p.t.c.queue(func(b []byte) []byte {
		p.t.unswitched = false
		p.t.unmarked = !p.atAgent && flags&wire.ResponseMarked == 0
		if !p.t.unmarked {
			p.t.maxAgentMessage = int32(settings.MaxAgentMessage)
		}
		b = http1.AppendSwitch(pipe.Grow(b, len(headers)+request.HeadSpace), p.key)
		if extension != "" {
			p.t.decoder.deflate = true
			b = wire.AppendHeader(b, deflate.Header, extension)
		}
		return append(append(b, headers...), "\r\n"...)
	})
}

package agent

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

// Socket.IO on a bare HTTP server ignores every path but its own, and so answers no probe.
func TestLongPollOfSocketIORaisesNoSuspicion(t *testing.T) {
	const handshake = "EIO=4&transport=polling"
	for query, isProbed := range map[string]bool{handshake + "&sid=a": false, handshake: true, "page=2": true} {
		withHangWatch(t, func(t *testing.T, h *hangFixture) {
			silent := func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, far) }()
				return near, nil
			}
			server := &upstream{hang: h.hangWatch, transport: &http.Transport{DialContext: silent}}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://server/socket.io/?"+query, nil)
			if _, err := server.roundTrip(req); err == nil || h.probes.Load() > 0 != isProbed {
				t.Errorf("%s: %d probes, and the error %v", query, h.probes.Load(), err)
			}
		})
	}
}

// The server restarts after its room has left. It would never answer a probe, and so would stay degraded and get no room back.
func TestRequestToACrashedServerRaisesNoSuspicion(t *testing.T) {
	for name, dial := range map[string]func(context.Context, string, string) (net.Conn, error){
		"refused": func(context.Context, string, string) (net.Conn, error) { return nil, neterr.ConnRefused },
		"broken pipe": func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "write", Err: io.ErrClosedPipe}
		},
		"dropped": func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				_, _ = far.Read(make([]byte, 4096))
				_ = far.Close()
			}()
			return near, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHangWatch(t, func(t *testing.T, h *hangFixture) {
				h.hangs.Store(true)
				server := &upstream{hang: h.hangWatch, transport: &http.Transport{DialContext: dial}}
				req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://server/socket.io/", nil)
				if _, err := server.roundTrip(req); err == nil {
					t.Fatal("the request succeeded")
				}
				h.expectAfter(time.Minute)
			})
		})
	}
}

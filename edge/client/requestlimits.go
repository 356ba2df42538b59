package client

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

type appRoom struct {
	app  wire.AppID
	room wire.RoomID
}

// openRequests counts the requests whose response has not ended, and the upgrades that await theirs.
type openRequests struct {
	perRoom  ratelimit.Quota[appRoom]
	refusing atomic.Bool // the node is about to stop

	mu      sync.Mutex
	streams map[*requestConn]struct{} // those with a long request that a drain ends instead of waiting for it
}

func (o *openRequests) addStream(c *requestConn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.streams == nil {
		o.streams = make(map[*requestConn]struct{})
	}
	o.streams[c] = struct{}{}
}

func (o *openRequests) removeStream(c *requestConn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.streams, c)
}

func (o *openRequests) allStreams() []*requestConn {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.streams))
}

func sendAway(streams []*requestConn) {
	for _, c := range streams {
		c.sentAway.Store(true)
		c.wake()
	}
}

// places records the limits against which a request counts.
type places struct{ addr, app, unlisted, room bool }

// acquire counts the request against the limits. A connection counts against its address by itself, unless it is a proxy's.
// An upgrade counts against its address and app as any WebSocket does.
func (r *request) acquire() *http1.Problem {
	hs, s, q := r.conn.hs, r.conn.hs.srv, &r.join
	if s.requests.refusing.Load() {
		r.response.Close = true
		return gateway.ProblemOf(wire.CodeRestart, reasonNodeStops, false)
	}
	if r.socket == nil && s.isProxy(hs.sourceAddr) && !s.isExempt(q.Addr) {
		if r.places.addr = s.perHost.Acquire(ratelimit.Host(q.Addr), s.cfg.ConnsPerIP); !r.places.addr {
			s.counters.Refused.Add("per_ip", 1)
			return gateway.TooMany(fmt.Sprintf("Too many open requests from your address. The limit is %d (--limit-conns-per-ip).", s.cfg.ConnsPerIP))
		}
	}
	if r.socket == nil {
		if r.places.unlisted, r.places.app = s.acquireApp(q.App); !r.places.app {
			s.counters.Refused.Add("per_app", 1)
			return gateway.Unavailable("busy", s.reasonAppFull(r.places.unlisted))
		}
	}
	if r.places.room = s.requests.perRoom.Acquire(appRoom{q.App, q.Room}, s.cfg.RequestsPerRoom); !r.places.room {
		s.counters.Refused.Add("per_room", 1)
		return gateway.Unavailable("busy", fmt.Sprintf("Too many open requests for this room; the limit is %d (--limit-requests-per-room)", s.cfg.RequestsPerRoom))
	}
	return nil
}

// release frees the request's places. Later calls do nothing.
func (r *request) release() {
	s, q, held := r.conn.hs.srv, &r.join, &r.places
	if held.addr {
		s.perHost.Release(ratelimit.Host(q.Addr))
	}
	if held.app {
		s.releaseApp(q.App, held.unlisted)
	}
	if held.room {
		s.requests.perRoom.Release(appRoom{q.App, q.Room})
	}
	held.addr, held.app, held.room = false, false, false
}

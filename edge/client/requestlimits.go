package client

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

type appRoom struct {
	app  wire.AppID
	room wire.RoomID
}

// openRequests counts the requests whose response has not ended, and the upgrades that await theirs.
type openRequests struct {
	perRoom  ratelimit.Places[appRoom]
	refusing atomic.Bool      // the node is about to stop
	reports  loglimit.Limiter // for request.reportToAgent

	mu   sync.Mutex
	long map[*request]struct{} // uploads, downloads and streams, which Config.RequestTimeout does not bound
}

// addLong may be called repeatedly, by the request's handler.
func (o *openRequests) addLong(r *request) {
	if r.isLong {
		return
	}
	r.isLong = true
	r.hs.pc.KeepAlive(r.srv.cfg.Ping, 3)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.long == nil {
		o.long = make(map[*request]struct{})
	}
	o.long[r] = struct{}{}
}

func (o *openRequests) removeLong(r *request) {
	if r.isLong {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.long, r)
	}
}

func (o *openRequests) allLong() []*request {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.long))
}

// sweep ends the long requests whose client has left behind unread input.
func (o *openRequests) sweep() {
	for _, r := range o.allLong() {
		hasUnreadInput := r.conn.readAhead.Load() || !r.body.done.Load()
		if hasUnreadInput && r.hs.pc.PeerHasLeft() {
			r.cancel()
		}
	}
}

// places records the limits against which a call counts.
type places struct {
	addr addrPlace
	app  entrance.AppPlaces
	room ratelimit.Place
}

// addrPlace is what a request holds of Config.ConnsPerIP. The zero value holds nothing.
type addrPlace struct {
	conn *httpConn
	addr netip.Addr // invalid if the request uses the place of its connection
}

// acquireAddr counts a request against its client's address. A connection's own place covers one request at a time, unless the
// connection is a proxy's.
func (c *httpConn) acquireAddr(client netip.Addr) (addrPlace, *gateway.Problem) {
	s := c.handshake.srv
	switch {
	case s.addresses.IsExempt(client):
		return addrPlace{}, nil
	case !s.addresses.IsProxy(c.handshake.sourceAddr) && c.placeInUse.CompareAndSwap(false, true):
		return addrPlace{conn: c}, nil
	case s.addresses.Acquire(client):
		return addrPlace{c, client}, nil
	}
	s.counters.Refused.Add("per_ip", 1)
	return addrPlace{}, gateway.TooMany(fmt.Sprintf("Too many open requests from your address. The limit is %d (--limit-conns-per-ip).", s.cfg.ConnsPerIP))
}

func (p addrPlace) release() {
	if p.addr.IsValid() {
		p.conn.handshake.srv.addresses.Release(p.addr)
	} else if p.conn != nil {
		p.conn.placeInUse.Store(false)
	}
}

// acquire counts a request against the limits of its address, its app and its room.
func (r *request) acquire() (p *gateway.Problem) {
	r.places.addr, p = r.conn.acquireAddr(r.join.Addr)
	if p != nil {
		return p
	}
	var refusal string
	r.places.app, refusal = r.srv.apps.Acquire(r.join.App, r.consumer)
	if refusal != "" {
		r.srv.counters.Refused.Add("per_app", 1)
		return gateway.Unavailable("busy", refusal)
	}
	return r.acquireRoom()
}

// responseAccount returns what pays for a response that the client does not read. A stream of HTTP/2 has its own account, because
// its connection may carry the requests of other users.
func (r *request) responseAccount() (_ pipe.Charger, closeAccount func()) {
	if r.http.ProtoMajor == 1 {
		r.hs.pc.SetConsumer(r.consumer)
		return r.hs.pc, func() {}
	}
	var ended sync.Once // an eviction must not use the ResponseWriter of a handler that has returned
	account := r.srv.deps.Memory.Account(func() {
		ended.Do(func() {
			r.cancel()
			_ = http.NewResponseController(r.w).SetWriteDeadline(time.Unix(1, 0))
		})
	})
	account.SetConsumer(r.consumer)
	return account, func() {
		ended.Do(func() {})
		_ = account.Close()
	}
}

// acquireRoom is all that an upgrade needs, because it counts against its address and app as any WebSocket does.
func (c *call) acquireRoom() *gateway.Problem {
	s := c.srv
	if s.requests.refusing.Load() {
		return problemNodeStops
	}
	c.places.room = s.requests.perRoom.Acquire(appRoom{c.join.App, c.join.Room}, s.cfg.RequestsPerRoom, c.consumer.Within(ratelimit.Room))
	if !c.places.room.Taken() {
		s.counters.Refused.Add("per_room", 1)
		return gateway.Unavailable("busy", fmt.Sprintf("Too many open requests for this room; the limit is %d (--limit-requests-per-room)", s.cfg.RequestsPerRoom))
	}
	return nil
}

// release frees the call's places. Later calls do nothing.
func (c *call) release() {
	c.places.addr.release()
	c.srv.apps.Release(c.join.App, c.places.app)
	c.srv.requests.perRoom.Release(appRoom{c.join.App, c.join.Room}, c.places.room)
	c.places = places{}
}

// pace applies a client's rate limits to the requests of a connection. A nil pace has no limit.
type pace struct {
	mu       sync.Mutex
	throttle entrance.Throttle
}

// charge returns how long the client must wait after these requests and bytes.
func (p *pace) charge(s *Server, requests, bytes int) time.Duration {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.throttle.Frames = requests
	wait := p.throttle.Charge(s.cfg.rates(), time.Now(), bytes)
	if wait > 0 && requests+bytes > 0 {
		s.counters.Throttled.Add(1)
	}
	return wait
}

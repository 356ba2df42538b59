package api

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 40.1.
func TestLoginsNeedNoMemory(t *testing.T) {
	r := newTestAPI(t, func(_ *Config, d *Deps) { d.Memory = memory.NewBudget(0) })
	body := `{"nickname":"ann"` + strings.Repeat(" ", maxLoginBody-20) + "}"
	checkResponse(t, "login", r.do("POST", "/"+testApp.String()+"/login/nickname", body), 200, "")
	checkResponse(t, "renewal", r.do("POST", "/"+testApp.String()+"/renew", body, "Authorization", r.token(testApp, "ann")), 200, "")
}

func TestEvictedCreateGets503(t *testing.T) {
	const size = 100_000
	for name, sent := range map[string]int{"while it arrives": size - 1, "while it waits for a backend": size} {
		t.Run(name, func(t *testing.T) {
			memory, waits := memory.NewBudget(220_000), make(chan struct{})
			r := newTestAPI(t, func(_ *Config, d *Deps) { d.Memory = memory })
			r.rooms.create = func(ctx context.Context, _ int) (wire.RoomID, error) {
				close(waits)
				<-ctx.Done()
				return 0, ctx.Err()
			}
			server := httptest.NewServer(r)
			defer server.Close()
			eve, err := net.Dial("tcp", server.Listener.Addr().String())
			testenv.Check(t, err)
			defer eve.Close()
			fmt.Fprintf(eve, "POST /%s/create HTTP/1.1\r\nHost: x\r\nAuthorization: %s\r\nIdempotency-Key: k\r\nContent-Length: %d\r\n\r\n%s",
				testApp, r.token(testApp, "eve"), size, strings.Repeat("x", sent))
			testenv.WaitFor(t, "the body is counted", func() bool { used, _ := memory.Used(); return used > size })
			if sent == size {
				testenv.Receive(t, waits, "the create does not begin")
			}
			if !memory.Reserve(ratelimit.AppConsumer(otherApp, true), -1, nil).GrowTo(20_000) {
				t.Fatal("another app got no memory")
			}
			_ = eve.SetReadDeadline(time.Now().Add(maxBodyPause / 2))
			response, err := http.ReadResponse(bufio.NewReader(eve), nil)
			testenv.Check(t, err)
			defer response.Body.Close()
			if response.StatusCode != http.StatusServiceUnavailable {
				t.Errorf("got %s", response.Status)
			}
		})
	}
}

// Rule 40.3: One user evicts no other's key of a create, and one address has few large QUIC windows.
func TestKeysOfOneUserEvictNoOthers(t *testing.T) {
	r := newTestAPI(t, nil)
	r.keyedCreates.max = 20
	create := func(app wire.AppID, user, key string) string {
		return decode[roomResponse](t, r.do("POST", "/"+app.String()+"/create", "", "Authorization", r.token(app, user), "Idempotency-Key", key)).RoomID
	}
	sameApp, another := create(testApp, "ann", "k"), create(otherApp, "bob", "k")
	var latest string
	for i := range 100 {
		latest = create(testApp, "eve", strconv.Itoa(i))
	}
	if create(testApp, "ann", "k") != sameApp || create(otherApp, "bob", "k") != another || create(testApp, "eve", "99") != latest {
		t.Error("a retry has created a second room")
	}
}

// Proves rule 40.4.
func TestLoginsOfASubnetAreLimited(t *testing.T) {
	r := newTestAPI(t, func(c *Config, _ *Deps) { c.LoginsPerSecond = 1 })
	allowed := 0
	for i := range 100 {
		if err := r.chargeLogin(&http.Request{RemoteAddr: fmt.Sprintf("[2001:db8:1:%x::1]:1", i)}); err == nil {
			allowed++
		}
	}
	if allowed != 8 || r.chargeLogin(&http.Request{RemoteAddr: "[2001:db8:2::1]:1"}) != nil {
		t.Errorf("one /48 got %d logins, want 8 and one for another /48", allowed)
	}
}

package agent

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule processes.2.
func TestNoSingleUserOrAddressFillsAnAgent(t *testing.T) {
	for name, test := range map[string]struct {
		caller func(i int) starter
		want   [2]int // of 2 and of 20 rooms
	}{
		"user":    {func(i int) starter { return starterOf("ann", fmt.Sprint("192.0.2.", i), 0) }, [2]int{1, 3}},
		"creator": {func(int) starter { return creatorOf(wire.Creator{User: "ann"}) }, [2]int{1, 3}},
		"creators at one address": {func(i int) starter {
			return creatorOf(wire.Creator{User: fmt.Sprint(i), Addr: netip.MustParseAddr(fmt.Sprint("2001:db8::", i)).As16()})
		}, [2]int{1, 15}},
		"creator with the secret": {func(int) starter {
			return creatorOf(wire.Creator{User: "server", Addr: netip.MustParseAddr("192.0.2.1").As16(), Server: true})
		}, [2]int{2, 20}},
		"stranger": {func(i int) starter {
			return starterOf(fmt.Sprint(i), fmt.Sprint("2001:db8::", i), wire.RequestAnonymous)
		}, [2]int{1, 3}},
		"address":         {func(i int) starter { return starterOf(fmt.Sprint(i), "192.0.2.1", 0) }, [2]int{1, 15}},
		"local users":     {func(i int) starter { return starterOf(fmt.Sprint(i), "127.0.0.1", 0) }, [2]int{2, 20}},
		"with the secret": {func(int) starter { return starterOf("ann", "192.0.2.1", wire.RequestServer) }, [2]int{2, 20}},
	} {
		for size, maxRooms := range []int{2, 20} {
			limits := newRoomLimits(ProcessConfig{MaxRooms: maxRooms}.withDefaults())
			for i := range 50 {
				_ = limits.takePlace(wire.RoomID(i), test.caller(i))
			}
			if isFull := limits.rooms == maxRooms; limits.rooms != test.want[size] || limits.load() > 1 != isFull {
				t.Errorf("%s: got %d of %d rooms, and the load %v", name, limits.rooms, maxRooms, limits.load())
			}
		}
	}
}

// Proves rule processes.2.
func TestStartsAreLimitedByUserAndByAddress(t *testing.T) {
	for _, caller := range []func(i int) starter{
		func(int) starter { return creatorOf(wire.Creator{User: "ann"}) },
		func(i int) starter { return starterOf(fmt.Sprint(i), "192.0.2.1", 0) },
		guestAtOneAddress,
	} {
		synctest.Test(t, func(t *testing.T) {
			limits := newRoomLimits(ProcessConfig{MaxRooms: 2, StartsPerMinute: 6}.withDefaults())
			for _, want := range []int{6, 1} {
				for i := range want {
					err := limits.takePlace(1, caller(i))
					if err != nil {
						t.Fatal(err)
					}
					limits.release(caller(i))
				}
				if err := limits.takePlace(1, caller(want)); !errors.Is(err, errUserStarts) && !errors.Is(err, errAddressStarts) {
					t.Errorf("after %d starts, got %v", want, err)
				}
				time.Sleep(11 * time.Second)
			}
		})
	}
}

func guestAtOneAddress(user int) starter {
	return creatorOf(wire.Creator{User: fmt.Sprint(user), Addr: netip.MustParseAddr("192.0.2.1").As16()})
}

func TestDefaultRateOfStartsCountsCreatesWithoutTheSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := newRoomLimits(ProcessConfig{MaxRooms: 2}.withDefaults())
		matchmaker := creatorOf(wire.Creator{Server: true, Addr: netip.MustParseAddr("192.0.2.1").As16()})
		for user := range 10 * defaultStartsPerMinute {
			if err := limits.takePlace(1, matchmaker); err != nil {
				t.Fatalf("the matchmaker's create %d: %v", user, err)
			}
			limits.release(matchmaker)

			err := limits.takePlace(1, guestAtOneAddress(user))
			if errors.Is(err, errAddressStarts) != (user >= defaultStartsPerMinute) {
				t.Fatalf("the create of guest %d: %v", user, err)
			}
			if err == nil {
				limits.release(guestAtOneAddress(user))
			}
		}
	})
}

// Proves rule processes.2.
func TestGuestsAtOneAddressFillNoAgentWithCreatesAndJoins(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.1")
	for maxRooms := 2; maxRooms <= 30; maxRooms++ {
		limits := newRoomLimits(ProcessConfig{MaxRooms: maxRooms}.withDefaults())
		for i := range 100 {
			guest := fmt.Sprint(i / 4)
			_ = limits.takePlace(1, []starter{creatorOf(wire.Creator{User: guest, Addr: addr.As16()}), starterOf(guest, addr.String(), 0)}[i%2])
		}
		if limits.rooms != limits.cfg.MaxRoomsPerAddress || limits.rooms == maxRooms {
			t.Errorf("the address has %d of %d rooms", limits.rooms, maxRooms)
		}
		if err := limits.takePlace(1, creatorOf(wire.Creator{User: "ann", Addr: addr.Next().As16()})); err != nil {
			t.Errorf("with %d rooms of %d, another address gets %v", limits.rooms, maxRooms, err)
		}
	}
}

func TestFailuresExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h failureHistory
		for range maxFailures {
			h.addFailure(1, "")
		}
		if !h.isBanned(1) || h.isBanned(2) {
			t.Error("one room's failures must ban it, and nothing else")
		}
		if time.Sleep(failureWindow); h.isBanned(1) {
			t.Error("the failures still count")
		}
	})
}

// Proves rule processes.6.
func TestProcessInheritsNoSecrets(t *testing.T) {
	kept := []string{"PATH=/bin", "DATABASE_URL=postgres://game:pw@db", "HTTP_PROXY=http://proxy:3128", "NO_PROXY=db"}
	dropped := []string{
		"TRUNKLINE_ADMIN_TOKEN=x", "https_proxy=http://ann:pw@proxy", "ALL_PROXY=ann:pw@proxy", "KEY=app-secret", "HEADER=Bearer app-secret",
		"CREDENTIALS_DIRECTORY=/run/credentials", "PORT=80",
	}
	if got := inheritedEnvironment(slices.Concat(dropped, kept), "app-secret"); !slices.Equal(got, kept) {
		t.Errorf("got %q", got)
	}
}

func TestOutputIsLimitedButItsEndIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		output := newProcessOutput(slog.New(slog.NewTextHandler(&log, nil)))
		fmt.Fprintln(output, "\x1b"+strings.Repeat("x", 1<<20))
		fmt.Fprint(output, strings.Repeat("again\r\n", 2*outputLineBurst), "last words")
		if last := output.finish(); last != strings.Repeat("again\n", keptOutputLines-1)+"last words" {
			t.Errorf("kept %q", last)
		}
		text := log.String()
		if lines := strings.Count(text, "msg=output"); lines != outputLineBurst || len(text) > 100<<10 || strings.Contains(text, "\x1b") {
			t.Errorf("logged %d lines with %d bytes, or a control character", lines, len(text))
		}
		if !strings.Contains(text, "lines=1002") {
			t.Error("the log does not count the skipped lines")
		}
	})
}

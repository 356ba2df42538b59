package sdk

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// recordTicks makes the room tick from its load on. The result returns the elapsed times since its last call.
func (f *alarmFixture) recordTicks(interval time.Duration, tick func(r *Room)) (take func() []time.Duration) {
	var mu sync.Mutex
	var times []time.Duration
	f.onLoad = func(r *Room) {
		r.Every(interval, func(elapsed time.Duration) {
			mu.Lock()
			times = append(times, elapsed)
			mu.Unlock()
			tick(r)
		})
	}
	return func() (taken []time.Duration) {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		taken, times = times, nil
		return taken
	}
}

func addTick(r *Room) { r.Data = r.Data.(string) + "." }

// Rule 43.1: Ticks keep their rate during commits, and pause only after a stall.
func TestTicksKeepTheirRateOnASlowStore(t *testing.T) {
	alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
		take := f.recordTicks(20*msec, addTick)
		_, say := f.join()
		f.commitTime.Store(int64(300 * msec))
		say("1s")
		for range 40 {
			say("a")
			f.send(keyed("k", post("/", "b")))
			time.Sleep(100 * msec)
		}
		if times := take(); len(times) != 200 || slices.Max(times) != 20*msec {
			t.Errorf("got the ticks %v", times)
		}
		f.commitTime.Store(0)
		time.Sleep(sec)
		if content := f.storedContent(); strings.Count(content, "a") != 40 || strings.Count(content, "b") != 1 || strings.Count(content, "!") != 1 {
			t.Errorf("the store has %q", content)
		}
	})
}

func (f *alarmFixture) storedContent() string {
	synctest.Wait()
	_, state, err := store.Open(f.t.Context(), f.Clone(), 2, 1000)
	testenv.Check(f.t, err)
	return string(state.Content)
}

// Proves rule 43.1.
func TestStalledStorePausesTheRoomAfterItsBound(t *testing.T) {
	for stall, wantGap := range map[time.Duration]time.Duration{3 * sec: 20 * msec, 8 * sec: 3*sec + 10*msec} {
		alarmTest(t, BackendConfig{PauseAfter: 5 * sec}, func(f *alarmFixture) {
			take := f.recordTicks(20*msec, addTick)
			_, say := f.join()
			time.Sleep(10 * msec)
			f.commitTime.Store(int64(stall))
			say("a")
			synctest.Wait()
			f.commitTime.Store(0)
			time.Sleep(10 * sec)
			if gap := slices.Max(take()); gap != wantGap {
				t.Errorf("a stall of %v has paused the room for %v", stall, gap)
			}
		})
	}
}

// Proves rule 43.1.
func TestGameLoopOutlastsAFailoverByDefault(t *testing.T) {
	for name, c := range map[string]struct {
		postSize           int
		ticksFor, pausedAt time.Duration
	}{
		"for a minute":              {0, 59 * sec, 61 * sec},
		"until its posts fill half": {4000, 12 * sec, 15 * sec},
	} {
		t.Run(name, func(t *testing.T) {
			alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
				take := f.recordTicks(100*msec, func(r *Room) {
					addTick(r)
					if c.postSize > 0 && f.commitTime.Load() > 0 {
						testenv.Check(t, r.Post("other", make([]byte, c.postSize)))
					}
				})
				_, say := f.join()
				time.Sleep(10 * msec)
				f.commitTime.Store(int64(2 * time.Minute))
				say("a")
				time.Sleep(c.ticksFor)
				if ticks := len(take()); ticks != int(c.ticksFor/(100*msec)) {
					t.Errorf("the room has ticked %d times in %v", ticks, c.ticksFor)
				}
				time.Sleep(c.pausedAt - c.ticksFor)
				take()
				time.Sleep(20 * sec)
				if ticks := len(take()); ticks != 0 {
					t.Errorf("the room has ticked %d times after %v", ticks, c.pausedAt)
				}
				f.commitTime.Store(0)
				time.Sleep(3 * time.Minute)
			})
		})
	}
}

// Rule 43.2: Ticks do not drift, skip what they miss, and keep no room loaded.
func TestTicksSkipWhatTheyMiss(t *testing.T) {
	alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
		work := []time.Duration{7 * msec, 7 * msec, 35 * msec, 0, 0, 0}
		take := f.recordTicks(10*msec, func(*Room) {
			if len(work) > 0 {
				time.Sleep(work[0])
				work = work[1:]
			}
		})
		f.join()
		time.Sleep(85 * msec)
		if got, want := take(), []time.Duration{10 * msec, 10 * msec, 10 * msec, 40 * msec, 10 * msec}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// Proves rule 43.2.
func TestTicksKeepNoRoom(t *testing.T) {
	alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
		take := f.recordTicks(sec, addTick)
		f.send(post("/", "a")).expect("200")
		time.Sleep(time.Hour)
		if ticks := len(take()); ticks < 59 || ticks > 60 || f.backend.Rooms() != 0 {
			t.Errorf("got %d ticks and %d rooms", ticks, f.backend.Rooms())
		}
	})
}

// Rule 43.4: A room whose tick fails is reloaded at most once a second.
func TestRoomWhoseTickPanicsIsReloadedOnceASecondAtMost(t *testing.T) {
	alarmTest(t, BackendConfig{SaveEvery: time.Minute}, func(f *alarmFixture) {
		f.recordTicks(10*msec, func(*Room) { panic("bad deploy") })
		f.join()
		f.until(sec-1, `load ""`, `commit "" none`)
		f.until(sec, "released")
	})
}

// Proves rule 5.9.
func TestSlowStartDoesNotUseUpReleaseAfter(t *testing.T) {
	alarmTest(t, BackendConfig{ReleaseAfter: sec}, func(f *alarmFixture) {
		f.backend.kinds.others.NewRoom = func(r *Room, _ string, _ []byte) error {
			r.Data = ""
			time.Sleep(2 * sec)
			return nil
		}
		f.tun.Downlink(2, 1).New(wire.Creator{User: "ann"}, nil)
		f.tun.Flush()
		f.until(3*sec-1, `commit "" none`)
		f.until(3*sec, "released")
	})
}

// Rule 43.3: Neither a request, an alarm nor a deletion of old records blocks a room, and `saveEvery` stalls no sender.
func TestSaveEverySpacesCommits(t *testing.T) {
	alarmTest(t, BackendConfig{SaveEvery: 10 * sec}, func(f *alarmFixture) {
		_, say := f.join()
		say("a")
		f.until(10*sec-1, `load ""`, `commit "" none`)
		f.until(11*sec, `commit "a" none`, "acked 1 1")
		testenv.Check(t, f.room.Load().Do(func() { addTick(f.room.Load()) }))
		f.until(20*sec - 1)
		f.until(time.Minute, `commit "a." none`)
		say("b")
		f.until(time.Minute+sec, `commit "a.b" none`, "acked 1 2")
	})
}

// Rule 43.5: A busy backend commits messages less often before it skips ticks.
func TestCommitsOfMessagesYieldToLateTicks(t *testing.T) {
	alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
		f.recordTicks(10*msec, addTick)
		var saves atomic.Int64
		f.onSave = func(*Room) {
			saves.Add(1)
			time.Sleep(30 * msec) // like a backend without spare processor time
		}
		_, say := f.join()
		for range 1000 {
			say("a")
			time.Sleep(10 * msec)
		}
		time.Sleep(commit.MaxSpacing + 50*msec)
		if n := saves.Load(); n < 20 || n > 333/2 || strings.Count(f.storedContent(), "a") != 1000 {
			t.Errorf("got %d commits in 10 s, where 333 would fit, and the content %q", n, f.storedContent())
		}
	})
}

// Rule 43.7: `Save` may return bytes that the room goes on changing.
func TestCommitCopiesWhatSaveReturns(t *testing.T) {
	alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
		content := []byte("0")
		f.backend.kinds.others.Save = func(*Room) ([]byte, error) { return content, nil }
		f.backend.kinds.others.Message = func(*Room, *Session, []byte) { content[0]++ }
		_, say := f.join()
		f.commitTime.Store(int64(sec))
		for range 3 {
			say("")
			synctest.Wait()
		}
		f.until(5*sec, `load ""`, `commit "0" none`, `commit "1" none`, "acked 1 1", `commit "3" none`, "acked 1 2", "acked 1 3")
		testenv.Check(t, f.room.Load().Do(func() { content[0]++ }))
		f.until(10*sec, `commit "4" none`)
	})
}

func TestStoreOptionsNeedAStore(t *testing.T) {
	for want, cfg := range map[string]BackendConfig{
		"SaveEvery needs a Store":  {SaveEvery: sec},
		"PauseAfter needs a Store": {PauseAfter: sec},
		"must not be negative":     {SaveEvery: -1, Store: store.Dir(t.TempDir())},
	} {
		cfg.Addrs, cfg.Secret = []string{refusingAddr}, "s"
		_, err := NewBackend(cfg, Handlers{Save: func(*Room) ([]byte, error) { return nil, nil }})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

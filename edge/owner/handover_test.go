package owner

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestHandoversAreLimitedPerAppAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fit = maxHandoverBytes / maxHandledBytes
		s, list := newHandovers(), []tunnel.Handled{{User: strings.Repeat("u", maxHandledBytes-handledOverhead)}}
		put := func(app byte, id wire.RoomID) room.Key {
			key := room.Key{App: wire.AppID{app}, ID: id}
			s.put(Handover{Key: key, To: 1, Handled: list})
			return key
		}
		for id := range wire.RoomID(fit) {
			put(1, id)
		}
		if s.take(put(1, fit), 1) != nil {
			t.Error("the app exceeded its limit")
		}
		if s.take(put(2, 0), 2) != nil || s.take(put(2, 0), 1) == nil || s.take(put(1, 0), 1) == nil {
			t.Error("a list went to another backend, or another app's list or a replacement was dropped")
		}
		time.Sleep(handoverTTL)
		s.sweep()
		if len(s.appBytes) > 0 {
			t.Errorf("bytes after the lists have expired: %v", s.appBytes)
		}
	})
}

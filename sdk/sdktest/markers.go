package sdktest

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/sdk"
)

const markerPrefixSize, markerSize = 8, 8 + 4

// markers makes and recognizes the kit's own messages, which neither handlers nor tests see. A marker follows a session's earlier
// messages, so its arrival shows that those have arrived, including the unreliable ones. It is safe for concurrent use.
// sdk/js/backend/testing/markers.js is its twin.
type markers struct {
	prefix [markerPrefixSize]byte // never changes
	latest atomic.Uint32          // the number of the latest marker, or 0 before the first
	users  sync.Map               // its keys are the players' users. A client that the test has connected by itself gets no marker
}

func newMarkers() *markers {
	m := new(markers)
	rand.Read(m.prefix[:])
	return m
}

// encode returns the message of the latest marker: the kit's random prefix, followed by the marker's number.
func (m *markers) encode() []byte {
	return binary.BigEndian.AppendUint32(bytes.Clone(m.prefix[:]), m.latest.Load())
}

func (m *markers) decode(message []byte) (number uint32, isMarker bool) {
	if len(message) != markerSize || !bytes.HasPrefix(message, m.prefix[:]) {
		return 0, false
	}
	return binary.BigEndian.Uint32(message[markerPrefixSize:]), true
}

// sendTo sends the latest marker to a session. It does nothing before the first marker, or if no Player of the test has the session's user.
func (m *markers) sendTo(s *sdk.Session) {
	_, isPlayer := m.users.Load(s.User())
	if isPlayer && m.latest.Load() > 0 {
		_ = s.Send(m.encode()) // after an error, the player is closed or joins again
	}
}

// hideFrom wraps a Message handler so that the handler gets all messages except markers.
func (m *markers) hideFrom(handler func(*sdk.Room, *sdk.Session, []byte)) func(*sdk.Room, *sdk.Session, []byte) {
	return func(r *sdk.Room, s *sdk.Session, message []byte) {
		_, isMarker := m.decode(message)
		if !isMarker {
			handler(r, s, message)
		}
	}
}

// deliver sends a new marker to each connected player, and waits until all have it, or ends the test after its timeout. The players have
// then received all messages that the backend has sent them.
func (a *App) deliver() {
	a.t.Helper()
	const what = "a tick's messages to reach the players"
	latest := a.markers.latest.Add(1)
	var sessions []*sdk.Session
	a.journal.update(func() { sessions = slices.Collect(maps.Keys(a.backend().connected)) })

	a.journal.await(what, func() error {
		for _, s := range sessions {
			a.markers.sendTo(s)
		}
		return nil
	})
	a.journal.until(what, func() bool {
		return !slices.ContainsFunc(a.players, func(p *Player) bool { return p.status == connected && p.marker != latest })
	})
}

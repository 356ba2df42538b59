package sdktest

import (
	"maps"
	"net/http"
	"reflect"
	"slices"

	"github.com/trunkline-edge/trunkline/sdk"
)

// observedHandlers returns the user's handlers, wrapped so that they tell the test what has run, and do not run after the backend's crash.
// Some handlers need no wrapper, because a crashed backend has no lease, so the SDK does not start them.
func (b *backend) observedHandlers() sdk.Handlers {
	h := b.handlers
	h.Kinds = nil
	if len(b.handlers.Kinds) == 0 || !reflect.ValueOf(h).IsZero() { // otherwise the SDK must refuse the rooms of other kinds
		h = b.observe(h)
	}
	h.Kinds = map[string]sdk.Handlers{}
	for name, set := range b.handlers.Kinds {
		h.Kinds[name] = b.observe(set)
	}
	return h
}

// handlersOf returns the user's unwrapped handlers for a room: those of its kind, or the ones outside Kinds if it has none.
func (b *backend) handlersOf(r *sdk.Room) sdk.Handlers {
	if r.Kind() == "" {
		return b.handlers
	}
	return b.handlers.Kinds[r.Kind()]
}

// savesRooms reports whether h or one of its kinds has a Save handler.
func savesRooms(h sdk.Handlers) bool {
	return h.Save != nil || slices.ContainsFunc(slices.Collect(maps.Values(h.Kinds)), savesRooms)
}

func (b *backend) observe(h sdk.Handlers) sdk.Handlers {
	h.Join = b.join
	h.Request = b.request
	h.Error = b.handleFailure
	h.Gone = b.gone
	h.Reconnect = b.track(h.Reconnect, true)
	h.Disconnect = b.track(h.Disconnect, false)
	h.Leave = b.track(h.Leave, false)

	if h.Message != nil {
		h.Message = b.markers.hideFrom(h.Message)
	}
	if h.Alarm != nil {
		h.Alarm = b.alarm
	}
	if h.Save != nil {
		h.Save = b.save
	}
	return h
}

func (b *backend) join(r *sdk.Room, s *sdk.Session) error {
	if b.crashed.Load() {
		return errCrashed
	}
	if b.handlersOf(r).Join != nil {
		if err := b.handlersOf(r).Join(r, s); err != nil {
			return err
		}
	}

	// Record whether the session is connected, in a later event of its room, and send it the latest marker. If Join has closed the session,
	// it has left by then.
	go r.Do(func() {
		b.setConnected(s, s.Connected())
		b.markers.sendTo(s) // App.deliver may be waiting for a player whose room a tick has released
	})
	return nil
}

func (b *backend) track(handler func(*sdk.Room, *sdk.Session), connected bool) func(*sdk.Room, *sdk.Session) {
	return func(r *sdk.Room, s *sdk.Session) {
		if handler != nil && !b.crashed.Load() {
			handler(r, s)
		}
		b.setConnected(s, connected)
	}
}

func (b *backend) setConnected(s *sdk.Session, connected bool) {
	b.journal.update(func() {
		if connected {
			b.connected[s] = true
		} else {
			delete(b.connected, s)
		}
	})
}

func (b *backend) request(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
	var v *visit
	b.journal.update(func() { v = b.visits[req.Header.Get(visitHeader)] })
	switch {
	case b.crashed.Load():
	case v != nil:
		v.hold(r)
	case b.handlersOf(r).Request == nil:
		http.Error(w, "set Handlers.Request", http.StatusNotImplemented)
	default:
		b.handlersOf(r).Request(r, w, req, caller)
	}
}

func (b *backend) alarm(r *sdk.Room, info sdk.AlarmInfo) error {
	if b.crashed.Load() {
		return errCrashed
	}
	defer b.journal.update(func() { b.alarmRuns = append(b.alarmRuns, r) })
	return b.handlersOf(r).Alarm(r, info)
}

func (b *backend) save(r *sdk.Room) ([]byte, error) {
	if b.crashed.Load() {
		return nil, errCrashed
	}
	return b.handlersOf(r).Save(r)
}

// handleFailure is the kit's Handlers.Error. It returns the decision of the user's handler Error, or Reload without one, and records the
// failure in the journal unless the room goes on. After a failed Reconnect, Disconnect or Leave, it still records the session's new state.
func (b *backend) handleFailure(r *sdk.Room, f sdk.Failure) (recovery sdk.Recovery) {
	if b.crashed.Load() {
		return sdk.Reload
	}

	defer func() { // also if that handler panics
		if recovery != sdk.Continue || slices.Contains([]string{"NewRoom", "Load", "Save"}, f.Handler) {
			b.journal.handlerFailed(r, f)
		}
		switch f.Handler {
		case "Reconnect", "Disconnect", "Leave":
			b.setConnected(f.Session, f.Handler == "Reconnect")
		}
	}()

	if b.handlersOf(r).Error == nil {
		return sdk.Reload
	}
	return b.handlersOf(r).Error(r, f)
}

func (b *backend) gone(r *sdk.Room) {
	if b.crashed.Load() {
		b.journal.update(func() { b.lostRooms = append(b.lostRooms, r) })
	} else {
		b.callGone(r)
	}
}

// Package crashes finds the room whose code crashes or blocks its backends, and decides how it is contained.
// docs/internals/design/crashes.md has the reasons for its rules.
//
// A [Trace] follows the handlers of one tunnel, and decides in which order they start. When the tunnel ends, it yields a new
// [Record] for each room involved. The owner node sends these to all nodes as a [Report], and each node keeps them in its [Log].
//
// The package has no goroutine, clock or I/O. The caller passes the time, and serializes the calls of a Trace.
package crashes

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// A Call is one call of a handler. It is equal to its repetition on the room's next backend.
type Call struct {
	Handler wire.Handler
	Source  [16]byte // a hash of the message's sender, the joining user or the request, and otherwise zero
	Index   uint64   // the number of a reliable message, or the time of an alarm
}

// isRepeated reports whether the room's next backend gets the very same call. Other calls merely look alike, such as two saves.
func (c Call) isRepeated() bool {
	switch c.Handler {
	case wire.HandlerCreate, wire.HandlerLoad, wire.HandlerJoin, wire.HandlerRequest, wire.HandlerAlarm:
		return true
	}
	return c.Index != 0
}

// canBeWithheld reports whether the room can go on without the call.
func (c Call) canBeWithheld() bool {
	return c.isRepeated() && c.Handler != wire.HandlerCreate && c.Handler != wire.HandlerLoad
}

// maxBlames is the number of crashes after which a room is quarantined, even if each had another call.
const maxBlames = 5

// The SDKs run a failing alarm maxAlarmRuns times, with pauses that double from firstAlarmPause.
const (
	maxAlarmRuns    = 7
	firstAlarmPause = 2 * time.Second
)

// A Record is what the cluster knows of one room's part in recent crashes. Its encoding by encoding/binary travels between nodes.
type Record struct {
	Room wire.RoomID

	Suspect Call   // was running in the last Crashes crashes, and has not ended since
	Crashes uint8  // 0 if there is no suspect
	Rank    uint16 // how many of the calls that were running in the last crash had started after Suspect
	Blames  uint8  // crashes that have pointed to a call of the room
	RanOn   uint64 // a hash of the version of the last backend that has crashed during Suspect

	Guilty       [3]Call        // the calls that have crashed backends, the newest first
	AlarmCrashes uint8          // the crashes of the newest alarm in Guilty
	AlarmRuns    uint8          // how often in a row an alarm of the room was guilty
	Quarantined  bool           // no call of the room may start
	Lifted       bool           // a deploy or an operator has ended the refusals
	At           int64          // when Guilty[0] was found, in Unix milliseconds
	Versions     [4]uint64      // hashes of the versions whose backends the room has crashed, the newest first
	Newest       wire.BackendID // the app's newest backend at that time
}

// IsGuilty reports whether a call of the room is known to crash backends.
func (r *Record) IsGuilty() bool { return r.Guilty[0] != Call{} }

// Refuses reports whether a backend must not get the call. The zero Call stands for the whole room. Another version alone is no sign
// of a repair, because each version that runs side by side would then lose a backend.
func (r *Record) Refuses(c Call, backend wire.BackendID, version string) bool {
	mayBeRepaired := backend > r.Newest && !slices.Contains(r.Versions[:], VersionHash(version))
	if !r.IsGuilty() || r.Lifted || mayBeRepaired {
		return false
	}
	return r.Quarantined || c.canBeWithheld() && slices.Contains(r.Guilty[:], c)
}

// Dropped returns the numbers of a sender's messages that must reach no handler.
func (r *Record) Dropped(sender [16]byte) (numbers []uint64) {
	for _, c := range r.Guilty {
		if c.Handler == wire.HandlerMessage && c.Source == sender {
			numbers = append(numbers, c.Index)
		}
	}
	return numbers
}

// FailedAlarm returns the time of the alarm whose AlarmCrashes count as failed runs, or 0.
func (r *Record) FailedAlarm() uint64 {
	for _, c := range r.Guilty {
		if c.Handler == wire.HandlerAlarm {
			return c.Index
		}
	}
	return 0
}

// accuse records that c was running in a crash.
func (r *Record) accuse(c Call, rank int) {
	if r.Suspect != c {
		r.Suspect, r.Crashes = c, 0
	}
	r.Crashes = min(r.Crashes, 254) + 1
	r.Rank = uint16(min(rank, 1<<16-1))
}

func (r *Record) acquit() { r.Suspect, r.Crashes, r.Rank, r.RanOn = Call{}, 0, 0, 0 }

// convict records that the suspect has crashed a backend. A suspect that the room cannot do without stays one, so that a single
// crash restores a quarantine that was lifted too early.
func (r *Record) convict(end End) {
	c, evadesPauses := r.Suspect, r.alarmEvadesPauses(end.At)
	earlier := slices.DeleteFunc(slices.Clone(r.Guilty[:]), func(old Call) bool {
		return old == c || old.Handler == wire.HandlerAlarm && c.Handler == wire.HandlerAlarm
	})
	r.Guilty = [3]Call{c}
	copy(r.Guilty[1:], earlier)
	if r.Lifted {
		clear(r.Versions[:])
	}
	if r.Crashes > 1 {
		r.addVersion(r.RanOn)
	}
	r.RanOn = VersionHash(end.Version)
	r.addVersion(r.RanOn)
	r.At, r.Newest, r.Lifted = end.At.UnixMilli(), end.Newest, false
	if c.Handler == wire.HandlerAlarm {
		r.Quarantined, r.AlarmCrashes, r.AlarmRuns = evadesPauses, r.Crashes, min(r.AlarmRuns+1, maxAlarmRuns)
	} else {
		r.Quarantined = !c.canBeWithheld() || r.Blames >= maxBlames
	}
	if c.Handler == wire.HandlerAlarm || c.Handler == wire.HandlerMessage && c.isRepeated() {
		r.acquit() // this call never returns
	}
}

// alarmEvadesPauses reports whether an alarm that crashes now has run sooner or more often than a failing alarm does. The room then
// sets it anew on each backend, for example in its load, which resets the count of failed runs.
func (r *Record) alarmEvadesPauses(now time.Time) bool {
	return r.AlarmRuns >= maxAlarmRuns || r.AlarmRuns > 1 && now.Sub(time.UnixMilli(r.At)) < firstAlarmPause<<(r.AlarmRuns-1)
}

// addVersion keeps the earlier versions, because the room would otherwise crash the backends of a rollout by turns.
func (r *Record) addVersion(hash uint64) {
	if !slices.Contains(r.Versions[:], hash) {
		copy(r.Versions[1:], r.Versions[:])
		r.Versions[0] = hash
	}
}

// VersionHash returns the form in which a backend's version travels between nodes.
func VersionHash(version string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(version))
	return h.Sum64()
}

// Action is how the cluster contains a room's newest guilty call.
type Action string

// The actions, with the names that operators see.
const (
	MessageDropped Action = "message_dropped"
	AlarmFailed    Action = "alarm_failed"
	UserRefused    Action = "user_refused"
	RequestRefused Action = "request_refused"
	Quarantined    Action = "quarantined"
	Lifted         Action = "lifted" // the room gets all its calls again
)

// Action returns how a guilty room is contained.
func (r *Record) Action() Action {
	switch handler := r.Guilty[0].Handler; {
	case r.Quarantined && !r.Lifted:
		return Quarantined
	case !r.Quarantined && handler == wire.HandlerMessage:
		return MessageDropped
	case handler == wire.HandlerAlarm:
		return AlarmFailed
	case r.Lifted:
		return Lifted
	case handler == wire.HandlerJoin:
		return UserRefused
	}
	return RequestRefused
}

package wire

// WaitReason says why a room handles no messages. Later versions may add reasons.
type WaitReason uint32

// The reasons for which a room waits.
const (
	NotWaiting        WaitReason = iota // the room runs
	WaitNoBackend                       // the room's backend is disconnected, or the app has no backend for the room
	WaitSilentBackend                   // the room's backend is connected but sends nothing, as at a breakpoint
	WaitMoving                          // one backend saves the room, or the next one loads it
	WaitNoQuorum                        // the client's node or the owner node has no lease
	WaitNoLink                          // the client's node cannot reach the owner node
	WaitLoading                         // the backend has yet to accept the room's first session
	_                                   // is never sent, because the C# client uses this number to mean "unknown reason"
	WaitSlowStore                       // the room continues once the store has saved it
	WaitNoLease                         // the backend is connected, but its lease has run out
	WaitCongested                       // the backend sends more than the owner node can pass on
	WaitSlowHandler                     // one of the room's functions has been running for seconds; the Stall frame's text is its name
)

var waitReasons = [...]struct{ name, text string }{
	NotWaiting:        {"", "the room runs"},
	WaitNoBackend:     {"no-backend", "the room has no backend"},
	WaitSilentBackend: {"silent-backend", "the room's backend does not respond"},
	WaitMoving:        {"moving", "the room is moving to another backend"},
	WaitNoQuorum:      {"no-quorum", "a node has lost contact with most of its cluster"},
	WaitNoLink:        {"no-link", "the node cannot reach the node of the room's backend"},
	WaitLoading:       {"loading", "the backend is loading the room"},
	WaitLoading + 1:   {"unknown", "the reason is unknown to this version"},
	WaitSlowStore:     {"slow-store", "the backend waits for its store"},
	WaitNoLease:       {"no-lease", "the backend cannot renew its lease in time"},
	WaitCongested:     {"congested", "the backend sends more than its node can pass on"},
	WaitSlowHandler:   {"slow-handler", "one of the room's functions has not returned yet"},
}

// String returns the name that the JavaScript client has for the reason why a room waits, such as "no-backend". It is empty for NotWaiting,
// and "unknown" for an unknown reason.
func (r WaitReason) String() string {
	if r >= WaitReason(len(waitReasons)) {
		return "unknown"
	}
	return waitReasons[r].name
}

// Text describes in English why the room waits, or says that the reason is unknown to this version.
func (r WaitReason) Text() string {
	if r >= WaitReason(len(waitReasons)) {
		return "the reason is unknown to this version"
	}
	return waitReasons[r].text
}

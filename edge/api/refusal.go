package api

import (
	"cmp"
	"net/http"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/wire"
)

// RefusedError is returned by [Rooms.Create] if the app has backends, but none has taken the room. It has the refusal's code and reason,
// and how long to wait before a retry.
type RefusedError struct {
	Code   wire.Code     // an agent's refusal, or wire.CodeTryLater for any other
	Reason string        // replaces the code's own text, unless it is empty
	Wait   time.Duration // until a retry can succeed, or 0 if that is unknown
}

// refusalProblems has the HTTP error response for each code of a RefusedError. All have the status 503, which released programs expect
// for every refusal.
var refusalProblems = map[wire.Code]problem{
	wire.CodeUserRooms:    {http.StatusServiceUnavailable, "user_room_limit", "This user has started too many rooms.", 10},
	wire.CodeAddressRooms: {http.StatusServiceUnavailable, "address_room_limit", "This address has started too many rooms.", 10},
	wire.CodeStartRate:    {http.StatusServiceUnavailable, "start_rate_limit", "This user or address starts rooms too often.", 2},
	wire.CodeAgentFull:    {http.StatusServiceUnavailable, "agents_full", "The app's agents are full.", 2},
	wire.CodeAgentStops:   {http.StatusServiceUnavailable, "agent_stopping", "The app's agents are stopping.", 2},
	wire.CodeTryLater:     {http.StatusServiceUnavailable, "create_refused", "The app's backend has not accepted the room. Try again later, or see the backend's log.", 2},
}

// Error returns the message for the client that asked to create the room: Reason, or the code's standard text if Reason is empty.
func (e RefusedError) Error() string { return cmp.Or(e.Reason, refusalProblems[e.Code].message) }

func (e RefusedError) problem() *problem {
	p := refusalProblems[e.Code]
	p.message = e.Error()
	if last, _ := utf8.DecodeLastRuneInString(p.message); !unicode.Is(unicode.Sentence_Terminal, last) {
		p.message += "."
	}
	p.retryAfter = cmp.Or(int(e.Wait.Seconds()), p.retryAfter)
	return &p
}

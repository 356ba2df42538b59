package delivery

import (
	"strconv"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// play runs events such as "open send backend:4409", and returns the last verdict.
func play(t *testing.T, q *Request, events string) (last Verdict) {
	for event := range strings.FieldsSeq(events) {
		name, number, _ := strings.Cut(event, ":")
		code, _ := strconv.Atoi(number)
		switch name {
		case "open":
			q.Opened()
		case "send":
			q.Sent()
		case "answer":
			q.Answered()
		case "drop":
			q.BodyDropped()
		case "evict":
			q.BodyEvicted()
		case "room":
			last = q.NoChannel(wire.Code(code))
		case "decline":
			last = q.Declined()
		case "interrupt":
			last = q.Interrupted()
		case "giveup":
			last = q.GiveUp()
		case "node", "backend":
			last, _ = q.Ended(wire.Code(code), name == "backend")
		default:
			t.Fatalf("unknown event %q", event)
		}
	}
	return last
}

// Rule 34.3: No request is repeated after its response has begun, or without its whole body.
func TestVerdictsOfARequest(t *testing.T) {
	const lost = "open send backend:4409 "
	for _, c := range []struct {
		name, events        string
		unsafe, keyed, safe Verdict
	}{
		{"its path ends before it is sent", "open interrupt", Wait, Wait, Wait},
		{"its path ends after it is sent", "open send interrupt", End, End, End},
		{"it is lost before it is sent", "open backend:4409", Repeat, Repeat, Repeat},
		{"it is lost before it is opened", "send node:4409", Repeat, Repeat, Repeat},
		{"only an earlier channel was open", "open interrupt send node:4409", Repeat, Repeat, Repeat},
		{"its backend hands it back", "open send send backend:998", Repeat, Repeat, Repeat},
		{"it is handed back without its body", "open send drop backend:998", Refuse, Refuse, Refuse},
		{"it is handed back after an eviction", "open send evict backend:998", Refuse, Refuse, Refuse},
		{"it is lost after an eviction", "evict " + lost, Fail, Fail, Fail},
		{"it is lost", lost, Fail, Repeat, Repeat},
		{"it is lost twice", lost + lost, Fail, Repeat, Repeat},
		{"it is lost three times", lost + lost + lost, Fail, Fail, Fail},
		{"it is lost without its body", "drop " + lost, Fail, Fail, Fail},
		{"its backend restarts", "open send backend:1012", Fail, Repeat, Repeat},
		{"its node restarts first", "node:1012", Repeat, Repeat, Repeat},
		{"the hold ends before it is sent", "node:4001", Refuse, Refuse, Refuse},
		{"the hold ends after it is sent", "open send node:4001", Fail, Repeat, Repeat},
		{"its backend is busy", "open send backend:1013", Refuse, Refuse, Refuse},
		{"its backend is busy during an upload", "open send send backend:1013", Fail, Repeat, Repeat},
		{"its repeat finds no backend", lost + "giveup", Fail, Fail, Refuse},
		{"its repeat is refused", lost + "open send backend:1013", Fail, Fail, Refuse},
		{"its backend takes no stream", "backend:996", SendWhole, SendWhole, SendWhole},
		{"its room takes no stream", "room:996", SendWhole, SendWhole, SendWhole},
		{"its room does not admit it", "room:1012", Refuse, Refuse, Refuse},
		{"its room does not admit its repeat", lost + "room:4001", Fail, Fail, Refuse},
		{"its backend declines the upgrade", lost + "open send decline", Relay, Relay, Relay},
		{"the node gives up before it is sent", "open giveup", Refuse, Refuse, Refuse},
		{"the node gives up after it is sent", "open send giveup", Fail, Fail, Refuse},
		{"its response breaks off", "open send answer backend:998", Abort, Abort, Abort},
		{"the node ends its response", "open send answer giveup", Abort, Abort, Abort},
	} {
		for kind, want := range map[Idempotence]Verdict{Unsafe: c.unsafe, Keyed: c.keyed, Safe: c.safe} {
			if got := play(t, &Request{Idempotence: kind}, c.events); got != want {
				t.Errorf("%s, with idempotence %d: got verdict %d, want %d", c.name, kind, got, want)
			}
		}
	}
}

func TestEvictionIsTheCauseOnlyIfNoHandlerHasSeenTheAttempt(t *testing.T) {
	for events, want := range map[string]bool{
		"open send evict backend:998":                        true,
		"open evict node:4409":                               true,
		"open send drop backend:998":                         false,
		"open send backend:998 open send evict backend:4409": false,
	} {
		q := new(Request)
		play(t, q, events)
		if q.LacksOnlyMemory() != want {
			t.Errorf("%q: got %t", events, !want)
		}
	}
}

func TestOnlyTheRepeatOfALostKeyedRequestIsMarked(t *testing.T) {
	for events, want := range map[string]bool{"": false, "open send backend:998": false, "open send node:4409 backend:998": true} {
		keyed, safe := &Request{Idempotence: Keyed}, &Request{Idempotence: Safe}
		play(t, keyed, events)
		play(t, safe, events)
		if keyed.MayBeDuplicate() != want || safe.MayBeDuplicate() {
			t.Errorf("%q: got %t with a key, and %t for a GET", events, keyed.MayBeDuplicate(), safe.MayBeDuplicate())
		}
	}
}

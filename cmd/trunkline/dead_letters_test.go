package main

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestRoomsWhyShowsDeadLettersAsText(t *testing.T) {
	now := time.Now()
	letters := admin.DeadLetters{Count: 5, List: []admin.DeadLetter{
		{Number: 4, Time: now.Add(-time.Hour), Target: "bag:bob", Reason: "refused", Detail: "full\x1b[2J", Data: []byte("sword")},
		{Number: 7, Time: now.Add(-time.Minute), Target: "bank", Reason: "unreachable", Detail: "no answer", Data: []byte{0xff}},
	}}
	var out strings.Builder
	writeRetries(&out, "bag:a; $(reboot)", admin.RoomRetries{DeadLetters: &letters}, now)

	const want = `It keeps 5 posts that failed, as dead letters:
  4. To "bag:bob", 1h0m0s ago, refused: "full\x1b[2J". Data: "sword"
  7. To "bank", 1m0s ago, unconfirmed, so resending may apply it twice: "no answer". Data: "\xff"
  3 more follow.
  To send one again: trunkline rooms dead-letters --resend NUMBER ROOM
  To delete one: trunkline rooms dead-letters --discard NUMBER ROOM
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}

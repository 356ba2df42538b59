package posts

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestDeadLettersAreBounded(t *testing.T) {
	for size, want := range map[int]int{1: maxDeadLetters, wire.MaxPost: maxDeadBytes / wire.MaxPost} {
		var letters []wire.DeadLetter
		for fits := true; fits; {
			letters, fits = WithDeadLetter(letters, wire.DeadLetter{Number: uint64(len(letters) + 1), Data: make([]byte, size)})
		}
		if len(letters) != want {
			t.Errorf("kept %d letters of %d bytes, want %d", len(letters), size, want)
		}
	}
}

func TestResendingKeepsTheLettersThatDoNotFit(t *testing.T) {
	var o Outbox
	for range maxOutboxPosts - 1 {
		o.Add(1, "top", nil, "")
	}
	o.SetDeadLetters([]wire.DeadLetter{{Number: 1, Target: "a", Region: "eu"}, {Number: 2, Target: "b"}})
	o.Apply(wire.LetterCommand{Action: wire.ResendLetters, Last: 2}, 1)

	state := o.State("")
	last := state.Posts[len(state.Posts)-1]
	if last.Target != "a" || last.Region != "eu" || len(state.DeadLetters) != 1 || state.DeadLetters[0].Number != 2 {
		t.Fatalf("got the last post %+v and the letters %+v", last, state.DeadLetters)
	}
}

package wire

import "testing"

func TestLetterCommandHasAGoldenTarget(t *testing.T) {
	want := LetterCommand{Action: DiscardLetters, First: 3, Last: 12}
	head := LetterHead(want)
	if got, ok := ParseLetterHead(&head); string(head.Target) != "/waiting/discard/3/12" || !ok || got != want {
		t.Fatalf("got the target %q, and parsed %+v", head.Target, got)
	}
	if giveUp, _ := ParseWaitingHead(&head); giveUp.UpTo != 0 {
		t.Fatalf("an SDK without dead letters would give up %+v", giveUp)
	}

	for _, target := range []string{"/waiting", "/waiting/7/746f70", "/waiting/resend/1", "/waiting/resend/-1/2", "/waiting/burn/1/2"} {
		if got, ok := ParseLetterHead(&RequestHead{Target: []byte(target)}); ok {
			t.Errorf("%s: got %+v", target, got)
		}
	}
}

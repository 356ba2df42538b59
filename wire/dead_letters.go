package wire

import (
	"fmt"
	"strings"
)

// This file has the dead letters of a room, and the request with which an operator resends or discards them.

// DeadLetter is a failed post that no handler has taken. Its sender keeps it for an operator. Stores hold the same JSON.
type DeadLetter struct {
	Number uint64 `json:"number"` // the post's counter
	Time   int64  `json:"time"`   // when the room made the post, in Unix milliseconds
	Target string `json:"target"`
	Region string `json:"region,omitempty"`
	Reason string `json:"reason"` // "refused", "failed" or "unreachable"
	Detail string `json:"detail"` // it may be the game's own text
	Data   []byte `json:"data"`
}

// WaitingLetters describes a room's dead letters.
type WaitingLetters struct {
	Count int    `json:"count"`
	Last  uint64 `json:"last"` // the highest number, or 0
	// List has the first MaxWaitingLetters by number, each with the first MaxLetterPreview bytes of its data.
	List []DeadLetter `json:"list"`
}

// These limits keep the encoding of a Waiting small.
const (
	MaxWaitingLetters = 20
	MaxLetterPreview  = 256
)

// LetterAction is what an operator does with dead letters.
type LetterAction string

const (
	// ResendLetters turns dead letters into new posts.
	ResendLetters LetterAction = "resend"
	// DiscardLetters deletes dead letters.
	DiscardLetters LetterAction = "discard"
)

// LetterCommand applies an action to the dead letters with numbers from First to Last. A resent post that fails again has a higher number,
// so repeating a command has no effect. The zero value selects no letter.
type LetterCommand struct {
	Action      LetterAction
	First, Last uint64
}

// Covers reports whether the command selects a letter.
func (c LetterCommand) Covers(letter DeadLetter) bool {
	return c.First <= letter.Number && letter.Number <= c.Last
}

// LetterHead returns the head of the wake request that carries a command. The room answers after the commit, with a Waiting that describes
// what remains. An SDK without dead letters takes the request for a WaitingHead.
func LetterHead(c LetterCommand) RequestHead {
	head := WaitingHead()
	head.Target = fmt.Appendf(nil, "%s/%s/%d/%d", waitingPath, c.Action, c.First, c.Last)
	return head
}

// ParseLetterHead returns the command in a head from LetterHead. ok is false for any other head.
func ParseLetterHead(head *RequestHead) (_ LetterCommand, ok bool) {
	for _, action := range []LetterAction{ResendLetters, DiscardLetters} {
		numbers, found := strings.CutPrefix(string(head.Target), waitingPath+"/"+string(action)+"/")
		if !found {
			continue
		}
		c := LetterCommand{Action: action}
		if _, err := fmt.Sscanf(numbers, "%d/%d", &c.First, &c.Last); err == nil {
			return c, true
		}
	}
	return LetterCommand{}, false
}

package posts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// These constants limit one room's dead letters, because each commit writes them all.
const (
	maxDeadLetters = 256
	maxDeadBytes   = 128 << 10
	maxDetail      = 200
)

// NewDeadLetter returns the dead letter of a failed post.
func NewDeadLetter(post store.Post, reason, detail string) wire.DeadLetter {
	return wire.DeadLetter{
		Number: post.Number.Counter,
		Time:   post.Time,
		Target: post.Target,
		Region: post.Region,
		Reason: reason,
		Detail: strings.ToValidUTF8(detail[:min(len(detail), maxDetail)], ""),
		Data:   append([]byte{}, post.Data...), // JSON would turn nil into null
	}
}

// WithDeadLetter returns a new list that also has letter, in the order of the numbers. If there is no space, it returns letters and false.
func WithDeadLetter(letters []wire.DeadLetter, letter wire.DeadLetter) (_ []wire.DeadLetter, fits bool) {
	size := len(letter.Data)
	for i := range letters {
		size += len(letters[i].Data)
	}
	if len(letters) >= maxDeadLetters || size > maxDeadBytes {
		return letters, false
	}

	letters = append(slices.Clone(letters), letter)
	slices.SortFunc(letters, func(a, b wire.DeadLetter) int { return cmp.Compare(a.Number, b.Number) })
	return letters, true
}

// SetDeadLetters replaces the dead letters with a list that is never modified afterwards.
func (o *Outbox) SetDeadLetters(letters []wire.DeadLetter) { o.deadLetters = letters }

// Apply carries out an operator's command. It stops resending at the first letter for which the outbox has no space.
func (o *Outbox) Apply(command wire.LetterCommand, epoch wire.Epoch) {
	var kept []wire.DeadLetter
	isFull := false
	for _, letter := range o.deadLetters {
		if !command.Covers(letter) {
			kept = append(kept, letter)
			continue
		}
		if command.Action != wire.ResendLetters {
			continue
		}

		isFull = isFull || !o.HasSpace(1, len(letter.Data))
		if isFull {
			kept = append(kept, letter)
		} else {
			o.Add(epoch, letter.Target, letter.Data, letter.Region)
		}
	}
	o.deadLetters = kept
}

// DescribeDeadLetters returns what an operator sees of a room's dead letters.
func DescribeDeadLetters(letters []wire.DeadLetter) *wire.WaitingLetters {
	out := &wire.WaitingLetters{Count: len(letters), List: []wire.DeadLetter{}}
	for i, letter := range letters {
		out.Last = letter.Number
		if i < wire.MaxWaitingLetters {
			letter.Data = letter.Data[:min(len(letter.Data), wire.MaxLetterPreview)]
			out.List = append(out.List, letter)
		}
	}
	return out
}

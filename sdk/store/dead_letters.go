package store

import (
	"encoding/json"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file stores each dead letter as an extra entry of State.Failed. The entries match no message, so an SDK of version 0.8.0 opens the
// room and copies them into its own commits.

// deadLetterClient is the client ID of such an entry. Its Seq is 0, and its User is the letter in JSON.
var deadLetterClient = wire.ClientID([]byte("post dead letter"))

func (o *Outbox) deadLetterEntries() (entries []Message) {
	for _, letter := range o.DeadLetters {
		text, _ := json.Marshal(letter) // it has only numbers, strings and bytes
		entries = append(entries, Message{Client: deadLetterClient, User: string(text)})
	}
	return entries
}

// cutDeadLetters moves the dead letters from a decoded State.Failed to the outbox. It leaves an invalid entry where it is.
func (s *State) cutDeadLetters() {
	var failed []Message
	for _, m := range s.Failed {
		if letter, ok := decodeDeadLetter(m); ok && letter.Number <= s.Outbox.LastCounter {
			s.Outbox.DeadLetters = append(s.Outbox.DeadLetters, letter)
		} else {
			failed = append(failed, m)
		}
	}
	s.Failed = failed
}

func decodeDeadLetter(m Message) (letter wire.DeadLetter, ok bool) {
	if m.Client != deadLetterClient || m.Seq != 0 {
		return letter, false
	}
	if err := json.Unmarshal([]byte(m.User), &letter); err != nil {
		return letter, false
	}
	return letter, letter.Number > 0 && isRoomName(letter.Target) && len(letter.Region) <= wire.MaxRegion
}

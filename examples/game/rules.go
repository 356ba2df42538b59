package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	maxNumber  = 100
	maxPlayers = 8
	closeFull  = 4100 // application-defined close code for a full room
)

// match is one room's state: the secret number and each user's count of guesses. A room's handlers run one at a time, so it has no lock.
type match struct {
	secret  int
	guesses map[string]int // number of guesses per user
}

func handlers() sdk.Handlers {
	return sdk.Handlers{NewRoom: create, Load: load, Join: join, Leave: leave, Message: handleGuess}
}

// create starts a match with a random secret number, or with the one that the room's creator sends as data. It returns an error if that
// data is no number from 1 to maxNumber.
func create(r *sdk.Room, _ string, data []byte) error {
	secret := 1 + rand.IntN(maxNumber)
	if len(data) > 0 {
		n, err := parseNumber(data)
		if err != nil {
			return err
		}
		secret = n
	}

	r.Data = &match{secret: secret, guesses: make(map[string]int)}
	return nil
}

// load starts a new match with a random number, because the previous backend kept its state only in memory.
func load(r *sdk.Room) error { return create(r, "", nil) }

func join(r *sdk.Room, player *sdk.Session) error {
	if len(r.Sessions()) > maxPlayers { // Sessions already includes the joining player
		return &sdk.CloseError{Code: closeFull, Reason: "the room is full"}
	}

	_ = player.Send(fmt.Appendf(nil, "guess a number from 1 to %d", maxNumber))
	_ = r.Broadcast(fmt.Appendf(nil, "%d in the room", len(r.Sessions())))
	return nil
}

func leave(r *sdk.Room, _ *sdk.Session) {
	_ = r.Broadcast(fmt.Appendf(nil, "%d in the room", len(r.Sessions())))
}

// handleGuess counts a player's guess and replies "higher" or "lower", or with an error if it is no valid number. After a correct guess, it
// tells the whole room the number and that player's count of guesses, and starts the next match.
func handleGuess(r *sdk.Room, from *sdk.Session, data []byte) {
	m := r.Data.(*match)
	n, err := parseNumber(data)
	if err != nil {
		_ = from.Send([]byte(err.Error()))
		return
	}

	m.guesses[from.User()]++
	switch {
	case n < m.secret:
		_ = from.Send([]byte("higher"))
	case n > m.secret:
		_ = from.Send([]byte("lower"))
	default:
		_ = r.Broadcast(fmt.Appendf(nil, "it was %d, found with %d guesses", n, m.guesses[from.User()]))
		m.secret = 1 + rand.IntN(maxNumber)
		m.guesses = make(map[string]int)
	}
}

var errNumber = fmt.Errorf("send a number from 1 to %d", maxNumber)

func parseNumber(text []byte) (int, error) {
	n, err := strconv.Atoi(string(text))
	if err != nil || n < 1 || n > maxNumber {
		return 0, errNumber
	}
	return n, nil
}

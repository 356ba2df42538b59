package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"

	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	crowdPerRoom     = 10
	crowdMessageSize = 64
	tallySize        = 20
)

// crowdMessage is both a client's message and the backend's reply. The client sets the message's number and send time, and the backend adds
// its own index and the user's tally. The message is encoded by hand, because reflection would cost more than the backend's other work.
type crowdMessage struct {
	Number  uint32 // counts the client's messages from 1
	SentAt  int64  // in Unix nanoseconds
	Backend uint32
	Tally   tally
}

func (m crowdMessage) encode() []byte {
	b := make([]byte, crowdMessageSize)
	binary.BigEndian.PutUint32(b, m.Number)
	binary.BigEndian.PutUint64(b[4:], uint64(m.SentAt))
	binary.BigEndian.PutUint32(b[12:], m.Backend)
	m.Tally.put(b[16:])
	return b
}

func decodeCrowdMessage(b []byte) crowdMessage {
	return crowdMessage{binary.BigEndian.Uint32(b), int64(binary.BigEndian.Uint64(b[4:])), binary.BigEndian.Uint32(b[12:]), tallyAt(b[16:])}
}

// tally holds the number and backend of one user's last message, and counts the user's missing, repeated and retried messages.
type tally struct {
	Last, LastBackend uint32
	Missing, Repeated uint32
	Retried           uint32 // handled again by another backend, because the first had not acknowledged them
}

func (t *tally) fields() [tallySize / 4]*uint32 {
	return [...]*uint32{&t.Last, &t.LastBackend, &t.Missing, &t.Repeated, &t.Retried}
}

func tallyAt(b []byte) (t tally) {
	for i, field := range t.fields() {
		*field = binary.BigEndian.Uint32(b[4*i:])
	}
	return t
}

func (t *tally) put(b []byte) {
	for i, field := range t.fields() {
		binary.BigEndian.PutUint32(b[4*i:], *field)
	}
}

func (t *tally) add(number, backend uint32) {
	switch {
	case number > t.Last:
		t.Missing += number - t.Last - 1
		t.Last, t.LastBackend = number, backend
	case backend == t.LastBackend:
		t.Repeated++
	default:
		t.Retried++
	}
}

// crowdBackendCommand runs a backend that adds each message to its sender's tally, and answers with that tally. All backends map one file
// with the tallies of all users. The file outlives a killed backend, and stands in for a game's database, which would not compete with the
// nodes for CPU time.
type crowdBackendCommand struct {
	Index   uint32   `arg:""`
	Tallies string   `arg:""`
	Tunnels []string `arg:""`
	Secret  string   `env:"BENCH_SECRET"`
}

func (c *crowdBackendCommand) Run(ctx context.Context, out io.Writer) error {
	go exitWithParent(ctx)
	tallies, err := mapFile(c.Tallies)
	if err != nil {
		return err
	}

	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: c.Tunnels, InOrder: true, Plain: true, Secret: sdk.Secret(c.Secret),
		OnAttached: func(string) { fmt.Fprintln(out, "ready") },
	}, sdk.Handlers{
		Load: func(*sdk.Room) error { return nil },
		Message: func(_ *sdk.Room, from *sdk.Session, data []byte) {
			user, _ := strconv.Atoi(from.User())
			m := decodeCrowdMessage(data)
			own := tallies[user*tallySize:]
			m.Backend = c.Index
			m.Tally = tallyAt(own)
			m.Tally.add(m.Number, c.Index)
			m.Tally.put(own)
			_ = from.Send(m.encode()) // a client notices only if its last reply is missing
		},
	})
	if err != nil {
		return err
	}
	return backend.Run(ctx)
}

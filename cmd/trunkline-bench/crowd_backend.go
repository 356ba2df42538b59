package main

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

const crowdPerRoom = 10

// crowdMessage is a message of 64 bytes. A client fills in the first fields, and the backend returns it with the others.
type crowdMessage struct {
	Number  uint32 // counts the client's messages from 1
	SentAt  int64  // in Unix nanoseconds
	Backend uint32
	Tally   tally
	_       [36]byte
}

// tally is what a room remembers of one user's messages.
type tally struct{ Last, Missing, Repeated uint32 }

func (t *tally) add(number uint32) {
	if number <= t.Last {
		t.Repeated++
		return
	}
	t.Missing += number - t.Last - 1
	t.Last = number
}

// crowdRoom is the stored content of a room.
type crowdRoom [crowdPerRoom]tally

// crowdBackendCommand runs a backend that answers each message with the tally of its sender.
type crowdBackendCommand struct {
	Index   uint32   `arg:""`
	Store   string   `arg:""`
	Tunnels []string `arg:""`
	Secret  string   `env:"BENCH_SECRET"`
}

func (c *crowdBackendCommand) Run(ctx context.Context, out io.Writer) error {
	go exitWithParent(ctx)
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: c.Tunnels, InOrder: true, Plain: true, Secret: sdk.Secret(c.Secret), Store: linkBucket{store.Dir(c.Store)},
		OnAttached: func(string) { fmt.Fprintln(out, "ready") },
	}, sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error { r.Data = new(crowdRoom); return nil },
		Load: func(r *sdk.Room) error {
			r.Data = new(crowdRoom)
			_, err := binary.Decode(r.Saved(), binary.BigEndian, r.Data)
			return err
		},
		Save:    func(r *sdk.Room) ([]byte, error) { return binary.Append(nil, binary.BigEndian, r.Data) },
		Message: c.reply,
	})
	if err != nil {
		return err
	}
	return backend.Run(ctx)
}

// reply ignores errors, because the clients detect lost messages.
func (c *crowdBackendCommand) reply(r *sdk.Room, from *sdk.Session, data []byte) {
	var m crowdMessage
	_, _ = binary.Decode(data, binary.BigEndian, &m)
	user, _ := strconv.Atoi(from.User())
	t := &r.Data.(*crowdRoom)[user%crowdPerRoom]
	t.add(m.Number)
	m.Backend, m.Tally = c.Index, *t
	data, _ = binary.Append(nil, binary.BigEndian, &m)
	_ = from.Send(data)
}

// linkBucket keeps each file as the target of a symbolic link, which one system call creates atomically. It stands in for a store
// on another machine, whose work would not compete with the nodes. It outlives a killed process but not a crash of the machine,
// and holds files of up to 3 KB.
type linkBucket struct{ store.Dir }

func (b linkBucket) Create(_ context.Context, folder, name string, data []byte) error {
	dir, target := filepath.Join(string(b.Dir), folder), "="+base64.RawURLEncoding.EncodeToString(data) // a target is never empty
	err := os.Symlink(target, filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(dir, 0o700) == nil {
		err = os.Symlink(target, filepath.Join(dir, name))
	}
	return err
}

func (b linkBucket) Read(_ context.Context, folder, name string) ([]byte, error) {
	target, err := os.Readlink(filepath.Join(string(b.Dir), folder, name))
	if err != nil {
		return nil, err
	}
	return base64.RawURLEncoding.DecodeString(target[1:])
}

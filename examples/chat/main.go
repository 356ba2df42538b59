// Command chat is a backend that stores each room's messages in a file, so that they survive a crash. It never trims the
// files or shares them between machines. The SDK owns all goroutines.
//
//	go run ./cmd/trunkline dev
//	go run ./examples/chat
//
// Then open page.html from this directory in two browser windows.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/trunkline-edge/trunkline/sdk"
)

func main() {
	open := func(room *sdk.Room) (err error) {
		name := filepath.Join(os.TempDir(), "chat-"+room.ID().String()+".txt")
		room.Data, err = os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		return err
	}

	// show broadcasts the room's whole history from its file, so that clients catch up after a crash.
	show := func(room *sdk.Room) error {
		history, err := os.ReadFile(room.Data.(*os.File).Name())
		if err != nil {
			return err
		}
		return room.Broadcast(history)
	}

	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{"localhost:7147"}, Secret: "dev-secret", Plain: true,
		NoStore: true, // each room has a file of its own
	}, sdk.Handlers{
		NewRoom: func(room *sdk.Room, _ string, _ []byte) error { return open(room) },
		Load:    open, // for rooms without a create call, such as lobby, and for all rooms after a crash
		Join:    func(room *sdk.Room, _ *sdk.Session) error { return show(room) },
		Message: func(room *sdk.Room, from *sdk.Session, data []byte) {
			fmt.Fprintf(room.Data.(*os.File), "%s: %s\n", from.User(), data)
			show(room)
		},
		Save: func(*sdk.Room) ([]byte, error) { return nil, nil }, // allows moves between backends on this machine, which share the file
		Gone: func(room *sdk.Room) { room.Data.(*os.File).Close() },
	})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := backend.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

// Command whiteboard is a backend for a shared drawing. It stores each board in a file, in the same format as backend.mjs, so
// either program can continue the other's rooms. It never deletes a board. The SDK owns all goroutines.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/trunkline-edge/trunkline/sdk"
)

const maxBoardBytes = 1_000_000 // a whole board must fit in one message

// strokePattern matches a stroke: its color, and the coordinates of its two ends.
var strokePattern = regexp.MustCompile(`^#[0-9a-f]{6}( \d{1,4}){4};$`)

func main() {
	node := flag.String("node", "localhost:7147", "`address` of a node's tunnel port")
	flag.Parse()

	backend, err := sdk.NewBackend(sdk.BackendConfig{Addrs: []string{*node}, Secret: "dev-secret", Plain: true}, sdk.Handlers{
		NewRoom: func(room *sdk.Room, _ string, _ []byte) error { return openBoard(room) },
		Join: func(room *sdk.Room, session *sdk.Session) error {
			session.Send(fmt.Appendf(nil, "status Go backend, process %d", os.Getpid()))
			return sendBoard(room, session)
		},
		Message: func(room *sdk.Room, from *sdk.Session, line []byte) {
			if err := handleLine(room, from, line); err != nil {
				log.Printf("room %v: %v", room.ID(), err)
			}
		},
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

// openBoard creates or opens the room's file in the temporary folder for appending, and keeps it in room.Data.
func openBoard(room *sdk.Room) (err error) {
	dir := filepath.Join(os.TempDir(), "whiteboard")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	room.Data, err = os.OpenFile(filepath.Join(dir, room.ID().String()+".txt"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	return err
}

// sendBoard sends one player "clear" and all stored strokes in one message, which replaces the drawing on that player's page.
func sendBoard(room *sdk.Room, to *sdk.Session) error {
	strokes, err := os.ReadFile(room.Data.(*os.File).Name())
	if err != nil {
		return err
	}
	return to.Send(append([]byte("clear"), strokes...))
}

// handleLine handles one line from a page. "reload" resends the board to that page, "clear" empties the file, and a stroke is appended
// unless the board is full. It stores a change before it broadcasts the change, and closes a session that sends an invalid stroke.
func handleLine(room *sdk.Room, from *sdk.Session, line []byte) error {
	file := room.Data.(*os.File)
	info, err := file.Stat()
	if err != nil {
		return err
	}

	switch {
	case string(line) == "reload":
		return sendBoard(room, from)
	case string(line) == "clear":
		err = os.Truncate(file.Name(), 0)
	case !strokePattern.Match(line):
		return from.Close(4600, "Invalid stroke")
	case info.Size() > maxBoardBytes:
		return from.Send([]byte("status The board is full. Clear it to continue."))
	default:
		_, err = fmt.Fprintf(file, "\n%s", line)
	}
	if err != nil {
		return err
	}

	return room.Broadcast(line)
}

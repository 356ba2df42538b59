package sdk_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// This backend counts each room's messages, and keeps the count in the directory "rooms", which must exist.
func ExampleRoom_Saved() {
	type counter struct{ Messages int }
	load := func(r *sdk.Room) error {
		r.Data = &counter{}
		if r.Saved() == nil {
			return nil
		}
		return json.Unmarshal(r.Saved(), r.Data)
	}
	cfg := sdk.BackendConfig{Addrs: []string{"localhost:7147"}, Secret: "dev-secret", Plain: true, Store: store.Dir("rooms")}
	backend, err := sdk.NewBackend(cfg, sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error { return load(r) },
		Load:    load,
		Message: func(r *sdk.Room, _ *sdk.Session, _ []byte) {
			c := r.Data.(*counter)
			c.Messages++
			r.Broadcast(fmt.Append(nil, c.Messages))
		},
		Save: func(r *sdk.Room) ([]byte, error) { return json.Marshal(r.Data) },
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := backend.Run(ctx); err != nil {
		log.Print(err)
	}
}

// This configuration saves rooms in PostgreSQL. The program must also import a driver, such as github.com/jackc/pgx/v5/stdlib.
func ExampleBackendConfig_postgres() {
	db, err := store.OpenPostgres("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(10)
	db.SetMaxIdleConns(10)

	var cfg sdk.BackendConfig
	cfg.Store = store.Postgres{DB: db, Prefix: "chess"}
}

// This handler confirms a message once it is durable. The commit starts after the handler returns, so another goroutine waits for it.
func ExampleRoom_Committed() {
	var handlers sdk.Handlers
	handlers.Message = func(r *sdk.Room, s *sdk.Session, data []byte) {
		r.Data = string(data)
		committed := r.Committed()
		go func() {
			if err := <-committed; err == nil {
				s.Send([]byte("saved")) // replies from different goroutines may be reordered
			}
		}()
	}
}

// These handlers delete a room a week after its last message.
func ExampleRoom_SetAlarm() {
	var handlers sdk.Handlers
	handlers.Message = func(r *sdk.Room, _ *sdk.Session, _ []byte) {
		if err := r.SetAlarm(time.Now().Add(7 * 24 * time.Hour)); err != nil {
			log.Print(err)
		}
	}
	handlers.Alarm = func(r *sdk.Room, _ sdk.AlarmInfo) error { return r.Delete() }
}

// A room of the kind "wallet", such as "wallet:ann", donates a coin to the room "charity" for each message.
func ExampleRoom_Post() {
	counter := sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) (err error) { // also runs in place of a missing Load
			r.Data = 10
			if r.Saved() != nil {
				r.Data, err = strconv.Atoi(string(r.Saved()))
			}
			return err
		},
		Save: func(r *sdk.Room) ([]byte, error) { return fmt.Append(nil, r.Data), nil },
	}

	wallet := counter
	wallet.Message = func(r *sdk.Room, _ *sdk.Session, _ []byte) {
		if coins := r.Data.(int); coins > 0 && r.Post("charity", []byte("coin")) == nil {
			r.Data = coins - 1
		}
	}
	wallet.PostFailed = func(r *sdk.Room, failure sdk.PostFailure) {
		if failure.Reason == sdk.PostUnreachable { // it may have arrived, so an operator decides
			r.KeepFailedPost()
			return
		}
		r.Data = r.Data.(int) + 1
	}

	charity := counter
	charity.Post = func(r *sdk.Room, post sdk.Post) error {
		if post.Kind != "wallet" {
			return &sdk.CloseError{Code: 4600, Reason: "Only wallets can donate"}
		}
		r.Data = r.Data.(int) + 1
		return nil
	}

	var handlers sdk.Handlers
	handlers.Kinds = map[string]sdk.Handlers{"wallet": wallet, "charity": charity}
}

// This handler reports the player count to anyone with a token, and lets your own servers broadcast announcements.
func ExampleHandlers_request() {
	var handlers sdk.Handlers
	handlers.Request = func(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
		switch {
		case req.Method == http.MethodGet:
			fmt.Fprintf(w, `{"players":%d}`, len(r.Sessions()))
		case !caller.Server:
			http.Error(w, "Only for servers", http.StatusForbidden)
		default:
			text, _ := io.ReadAll(req.Body) // the body is already in memory
			r.Broadcast(text)
			w.WriteHeader(http.StatusNoContent)
		}
	}
}

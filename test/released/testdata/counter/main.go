// Command counter is a backend whose stored rooms count their messages, requests and alarms by their text:
//
//	counter NAME NODE STORE REJOIN_WAIT_MS
//
// Without posts.go, it builds with the SDK of 40b94997, and without realtime.go also with that of d778872b.
// counter.mjs is its twin.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

type room struct {
	counts   map[string]int
	loadedAt time.Time
}

var (
	config = sdk.BackendConfig{
		BackendName: os.Args[1], Addrs: []string{os.Args[2]}, Store: store.Dir(os.Args[3]),
		Secret: sdk.Secret(os.Getenv("APP_SECRET")), Plain: true,
	}
	handlers = sdk.Handlers{Load: load, Message: message, Request: request, Alarm: alarm, Save: save}
)

func counts(r *sdk.Room) map[string]int { return r.Data.(*room).counts }

func load(r *sdk.Room) error {
	loaded := &room{counts: map[string]int{}, loadedAt: time.Now()}
	r.Data = loaded
	if r.Saved() == nil {
		return nil
	}
	return json.Unmarshal(r.Saved(), &loaded.counts)
}

func save(r *sdk.Room) ([]byte, error) { return json.Marshal(counts(r)) }

func message(r *sdk.Room, _ *sdk.Session, data []byte) {
	counts(r)[string(data)]++
	if string(data) == "fail" {
		fmt.Println("failed")
		panic("told to fail")
	}
}

// request responds with the backend's name and the counts. A POST also sets the alarm.
func request(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
	if req.Method == http.MethodPost {
		body, _ := io.ReadAll(req.Body)
		counts(r)[string(body)]++
		if err := r.SetAlarm(time.Now().Add(1500 * time.Millisecond)); err != nil {
			log.Fatal(err)
		}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"Backend": config.BackendName, "Counts": counts(r)})
}

func alarm(r *sdk.Room, _ sdk.AlarmInfo) error {
	counts(r)["alarm"]++
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	backend, err := sdk.NewBackend(config, handlers)
	if err == nil {
		err = backend.Run(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
}

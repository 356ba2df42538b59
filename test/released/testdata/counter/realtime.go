package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// init adds what the SDK of d778872b lacks.
func init() {
	wait, err := time.ParseDuration(os.Args[4] + "ms")
	if err != nil {
		log.Fatal(err)
	}
	config.RejoinWait = wait
	config.SaveEvery = 200 * time.Millisecond
	config.Grace = 300 * time.Millisecond
	handlers.Rejoined = func(r *sdk.Room) { fmt.Println("rejoined", time.Since(r.Data.(*room).loadedAt).Milliseconds()) }
}

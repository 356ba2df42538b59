// Command client sends each line of its input to the room "lobby", and prints the messages that it receives.
//
// It does not report missed messages. One goroutine reads the input, and the SDK owns the others.
//
//	go run ./cmd/trunkline dev
//	go run ./examples/echo
//	go run ./examples/client
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"

	"github.com/trunkline-edge/trunkline/sdk"
)

const app = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736" // the app of `trunkline dev`

var node = flag.String("node", "localhost:8080", "`address` of a node's client port")

func main() {
	flag.Parse()

	api := sdk.API{URL: "http://" + *node, App: app}
	token := ""
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + *node}, App: app, Room: "lobby",
		TokenSource: func(ctx context.Context, renew bool) (_ string, err error) {
			if token == "" || renew { // each login creates a new user, so keep the token
				token, err = api.LoginAnonymous(ctx)
			}
			return token, err
		},
		OnMessage: func(data []byte) { fmt.Printf("%s\n", data) },
	})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop() // ends Run
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			if err := client.Send(lines.Bytes()); err != nil {
				log.Print(err)
				return
			}
		}

		if err := client.Flush(ctx); err != nil { // waits until the backend has handled all messages
			log.Print(err)
		}
	}()

	if err := client.Run(ctx); err != nil { // connects, and reconnects when a connection breaks
		log.Fatal(err)
	}
}

// Command echo is a minimal backend that broadcasts each message to the sender's room. It stores no messages. The SDK owns
// all goroutines.
//
// By default, echo serves the app of a local development node:
//
//	go run ./cmd/trunkline dev
//	go run ./examples/echo
//
// To serve your own app, pass its secret and the tunnel addresses of some nodes:
//
//	APP_SECRET=... go run ./examples/echo -node 10.0.0.1:7147,10.0.0.2:7147
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/trunkline-edge/trunkline/sdk"
)

func main() {
	addrs := flag.String("node", "localhost:7147", "comma-separated tunnel `addresses` of nodes")
	plain := flag.Bool("plain", true, "plain TCP instead of TLS")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "echo is a backend that broadcasts each message to its room.\n"+
			"Set APP_SECRET to your app's secret. By default, it serves the app of `trunkline dev`.")
		flag.PrintDefaults()
	}
	flag.Parse()

	if err := run(strings.Split(*addrs, ","), *plain, appSecret()); err != nil {
		fmt.Fprintln(os.Stderr, "echo:", err)
		os.Exit(1)
	}
}

func appSecret() sdk.Secret {
	if s := os.Getenv("APP_SECRET"); s != "" {
		return sdk.Secret(s)
	}
	return "dev-secret"
}

func run(addrs []string, plain bool, secret sdk.Secret) error {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: addrs, Plain: plain, Secret: secret,
		Login: &sdk.Login{Anonymous: &sdk.AnonymousLogin{Separator: "-"}},
	}, sdk.Handlers{
		Message: func(room *sdk.Room, _ *sdk.Session, data []byte) {
			_ = room.Broadcast(data)
		},
	})
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return backend.Run(ctx)
}

// Command game is a backend for a number guessing game. It shows per-room state, joins and leaves, replies, broadcasts and
// how to reject a player.
//
// It does not save games across restarts. The SDK owns all goroutines.
//
//	go run ./cmd/trunkline dev
//	go run ./examples/game
//
// Players send numbers as text, and the backend replies with text.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/trunkline-edge/trunkline/sdk"
)

func main() {
	addr := flag.String("node", "localhost:7147", "tunnel `address` of a node")
	plain := flag.Bool("plain", true, "plain TCP instead of TLS")
	flag.Parse()

	secret := sdk.Secret(os.Getenv("APP_SECRET"))
	if secret == "" {
		secret = "dev-secret"
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{*addr}, Plain: *plain, Secret: secret,
		Login: &sdk.Login{Anonymous: &sdk.AnonymousLogin{Separator: "-"}, Nickname: &sdk.NicknameLogin{}},
	}, handlers())
	if err == nil {
		err = backend.Run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "game:", err)
		os.Exit(1)
	}
}

// Command client is written against the sdk of 06d001e9. It sends one message, and prints what it receives.
//
//	client ADDRESS APP STATE TOKEN MESSAGE
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

func main() {
	if err := run(os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(addr, app, state, token, message string) error {
	var id wire.StateID
	id, err := wire.ParseStateID(state)
	if err != nil {
		return err
	}
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{addr}, App: app, State: state, Token: token,
		OnConnected: func(c sdk.Connected) { fmt.Println("connected to the right state:", c.State == id) },
		OnMessage:   func(data []byte) { fmt.Println(string(data)) },
	})
	if err != nil {
		return err
	}
	if err := client.Send([]byte(message)); err != nil {
		return err
	}
	return client.Run(context.Background())
}

// The remaining names of that release only need to compile.
var (
	_ func(*sdk.Session) wire.StreamID = (*sdk.Session).Stream
	_ func(*sdk.Session) *sdk.State    = (*sdk.Session).State
	_ func(*sdk.State) wire.StateID    = (*sdk.State).ID
	_ func(*sdk.Backend) int           = (*sdk.Backend).States

	_ = sdk.BackendConfig{StoreID: "store-1", Secret: sdk.Secret("a secret")}
	_ = []wire.Code{wire.CodeStateNotFound, wire.CodeNoInstance, wire.CodeBadStateID}
	_ = wire.ErrStateID
)

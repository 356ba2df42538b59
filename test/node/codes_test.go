//go:build e2e

package node

import (
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// A client receives the same close code and reason on every transport.
func TestCodesReachClientsOnEveryTransport(t *testing.T) {
	t.Parallel()
	c, a := harness.NewDev(t).Start(), harness.NewApp("codes")
	a.StartBackend(t, sdk.Handlers{Message: func(_ *sdk.Room, from *sdk.Session, reason []byte) { _ = from.Close(4600, string(reason)) }}, c.Tunnel)
	for _, addr := range []string{"ws://" + c.Client, "wss://" + c.Client, "tcp://" + c.TCP, "tls://" + c.TCP, "quic://" + c.Client} {
		for token, want := range map[string]sdk.CloseError{
			a.IssueToken(t, c, "eve"): {Code: 4600, Reason: "Banned"},
			"bad":                     {Code: wire.CodeBadToken, Reason: "Invalid token"},
		} {
			client := a.Connect(t, sdk.ClientConfig{Addrs: []string{addr}, Room: "codes", Token: token, RootCAs: c.RootCAs()})
			_ = client.Send([]byte("Banned")) // fails if the token was already rejected
			var closed *sdk.CloseError
			if err := client.Messages.WaitClosed(harness.Context(t)); !errors.As(err, &closed) || *closed != want {
				t.Errorf("%s: the client ended with %v, want %v", addr, err, &want)
			}
		}
	}
}

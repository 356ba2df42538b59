package sdk

import (
	"encoding/base64"
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// startRejoin joins at the first of two nodes, which then restarts. The channel receives the result of Run.
func startRejoin(t *testing.T, cfg ClientConfig) (own, other *fakeNode, ended chan error) {
	own, other = newFakeNode(t, false), newFakeNode(t, false)
	cfg.Addrs = []string{own.addr(), other.addr()}
	cfg.InOrder = true
	cfg.App = testApp
	cfg.Room = "5"
	cfg.Dial = memnet.DialFunc(t)
	c, err := NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ended = make(chan error, 1)
	go func() { ended <- c.Run(t.Context()) }()

	peer := own.nextClient(t)
	peer.accept(1, 1)
	peer.send(wire.Frame{Type: wire.Close, Code: wire.CodeRestart})
	return own, other, ended
}

func TestAnotherClusterNeitherStopsTheClientNorReplacesItsToken(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeBadToken, wire.CodeUnknownApp} {
		memnet.Test(t, func(t *testing.T) {
			own, staging, _ := startRejoin(t, ClientConfig{TokenSource: cachedTokens()})
			staging.nextClient(t).reject(code, "")
			own.nextClient(t).reject(wire.CodeRestart, "")
			staging.nextClient(t).reject(code, "")
			if token := string(own.nextClient(t).body.Token); token != "token-1" {
				t.Errorf("after %v, the client connects with %s, want its first token", code, token)
			}
		})
	}
}

func TestRejoinEndsOnceEveryNodeRejectsItOrTheTokenHasExpired(t *testing.T) {
	expired := "head." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp":1}`)) + ".signature"
	for _, token := range []string{"valid", expired} {
		memnet.Test(t, func(t *testing.T) {
			own, other, ended := startRejoin(t, ClientConfig{Token: token})
			other.nextClient(t).reject(wire.CodeBadToken, "")
			if token != expired {
				own.nextClient(t).reject(wire.CodeBadToken, "")
			}
			err := <-ended
			if closed, ok := errors.AsType[*CloseError](err); !ok || closed.Code != wire.CodeBadToken {
				t.Errorf("with the token %s, Run returned %v", token, err)
			}
		})
	}
}

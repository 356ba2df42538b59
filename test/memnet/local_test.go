package memnet

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
)

func TestOnlyATestInFakeTimeGetsSocketsInMemory(t *testing.T) {
	isReal := func(t *testing.T) bool {
		accepted, _ := Pair(t)
		_, ok := accepted.(*net.TCPConn)
		return ok
	}
	if !isReal(t) || DialFunc(t) != nil {
		t.Error("a test in real time has sockets in memory")
	}
	Test(t, func(t *testing.T) {
		if isReal(t) || DialFunc(t) == nil {
			t.Error("a test in fake time has real sockets")
		}
	})
}

func TestResetIsAnErrorForThePeer(t *testing.T) {
	test := func(t *testing.T) {
		accepted, dialed := Pair(t)
		Reset(accepted)
		if _, err := io.ReadAll(dialed); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("got %v, want a reset", err)
		}
	}
	test(t)
	Test(t, test)
}

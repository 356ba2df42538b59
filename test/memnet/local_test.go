package memnet

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/neterr"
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
		if _, err := io.ReadAll(dialed); !errors.Is(err, neterr.ConnReset) {
			t.Errorf("got %v, want a reset", err)
		}
	}
	test(t)
	Test(t, test)
}

func TestUnbufferedWriteWaitsForItsReader(t *testing.T) {
	Test(t, func(t *testing.T) {
		Unbuffered(t)
		accepted, dialed := Pair(t)
		for writer, reader := range map[net.Conn]net.Conn{accepted: dialed, dialed: accepted} {
			start := time.Now()
			time.AfterFunc(time.Second, func() { _, _ = reader.Read(make([]byte, 2)) })
			if _, err := writer.Write([]byte("hi")); err != nil || time.Since(start) != time.Second {
				t.Errorf("the write has ended with %v after %v, want nil after 1s", err, time.Since(start))
			}
		}
	})
}

func TestUnbufferedWriteCountsOnlyWhatWasRead(t *testing.T) {
	Test(t, func(t *testing.T) {
		Unbuffered(t)
		reader, writer := Pair(t)
		go func() { _, _ = reader.Read(make([]byte, 2)) }()
		_ = writer.SetWriteDeadline(time.Now().Add(time.Second))
		if n, err := writer.Write([]byte("hello")); n != 2 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %d and %v, want 2 and a timeout", n, err)
		}

		_ = writer.Close()
		if rest, _ := io.ReadAll(reader); len(rest) > 0 {
			t.Errorf("the reader got %q after the timeout", rest)
		}
	})
}

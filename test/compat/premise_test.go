//go:build e2e

package compat

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// The published SDK registers by sending a JSON object with no delimiter. When the SDK reconnects by host name, it may send
// frames before that object. TestServerSDKFramesBeforeTheRegistration relies on this behaviour.
func TestThePublishedSDKTalksBeforeItRegisters(t *testing.T) {
	t.Parallel()
	at := harness.NewIP()
	ln, err := net.Listen("tcp", at+":7147")
	harness.Check(t, err)
	defer ln.Close()
	a := harness.App{Secret: "s3cr3t"}
	backend := startScript(t, "backend.mjs", "COORDINATOR_HOST=node.invalid", "APP_SECRET="+a.Secret, "STORE_ID=store-1",
		"CHATTER_MS=1", "LOOKUP=node.invalid="+at, "LOOKUP_MS=40")

	want := string(a.Registration("store-1"))
	conn := accept(t, ln)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("the SDK registered with %q (%v), want %q", got, err, want)
	}
	conn.Write([]byte("\x00\x00\x00\x0f\x01\x01\x23\x45\x67\x89\xab\xcd\xef\x05alice"))
	backend.await(t, "subscribeUser", isUserEvent("subscribe", "mf9g063v08f", "alice"))
	conn.Close()

	conn = accept(t, ln)
	defer conn.Close()
	chunk, err := bufio.NewReader(conn).ReadString('}')
	if err != nil || chunk[0] != 0 || !strings.Contains(chunk, "chatter {") {
		t.Fatalf("the SDK reconnected with %q (%v), want frames first", chunk, err)
	}
}

func accept(t *testing.T, ln net.Listener) net.Conn {
	t.Helper()
	ln.(*net.TCPListener).SetDeadline(time.Now().Add(harness.Timeout))
	conn, err := ln.Accept()
	harness.Check(t, err)
	conn.SetDeadline(time.Now().Add(harness.Timeout))
	return conn
}

package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestRaftLogIsRateLimited(t *testing.T) { synctest.Test(t, raftLogIsRateLimited) }

func raftLogIsRateLimited(t *testing.T) {
	var out bytes.Buffer
	l := newRaftLogger(slog.New(slog.NewTextHandler(&out, nil)))
	for range 50 {
		l.Error("failed to heartbeat to", "peer", "a")
		l.Warn("failed to contact", "server-id", "b")
		l.Info("of no use")
	}
	if n := strings.Count(out.String(), "\n"); n != 2 {
		t.Errorf("%d lines:\n%s", n, &out)
	}
	out.Reset()
	time.Sleep(10 * time.Second)
	l.Error("failed to heartbeat to", "peer", "a")
	if got := out.String(); !strings.Contains(got, "suppressed=49") || !strings.Contains(got, "peer=a") {
		t.Errorf("ten seconds later: %s", got)
	}
}

func TestRoutineRaftWarningsAreHidden(t *testing.T) {
	var out bytes.Buffer
	l := newRaftLogger(slog.New(slog.NewTextHandler(&out, nil)))
	peer := raft.Server{ID: "n2.9", Address: "n2.9", Suffrage: raft.Nonvoter}
	l.Warn("failed to get previous log", "previous-index", 8, "error", raft.ErrLogNotFound)
	l.Warn("appendEntries rejected, sending older logs", "peer", peer, "next", 1)
	l.Warn("skipping application of old log", "index", 8)
	l.Error("failed to decode incoming command", "error", fmt.Errorf("read: %w", net.ErrClosed))
	l.Error("failed to heartbeat to", "peer", peer, "error", fmt.Errorf("dial: %w", ErrPeerJoining))
	if out.Len() > 0 {
		t.Errorf("logged:\n%s", &out)
	}
	l.Error("failed to decode incoming command", "error", errors.New("unknown rpc type 77"))
	l.Warn("failed to get previous log", "previous-index", 8, "error", ErrCorrupt)
	l.Error("failed to appendEntries to", "peer", peer, "error", net.ErrClosed)
	if got := out.String(); strings.Count(got, "\n") != 3 || !strings.Contains(got, "peer=n2.9 ") {
		t.Errorf("logged:\n%s", got)
	}
}

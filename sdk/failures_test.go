package sdk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/wire"
)

type startingUpError struct{}

func (*startingUpError) Error() string    { return "the database system is starting up" }
func (*startingUpError) SQLState() string { return "57P03" }

// Proves rule 38.4.
func TestClientsRetryAfterADatabaseError(t *testing.T) {
	for err, want := range map[error]wire.Code{
		fmt.Errorf("read scores: %w", &startingUpError{}):                   wire.CodeInternal,
		errors.Join(&startingUpError{}, &CloseError{Code: wire.CodePolicy}): wire.CodePolicy,
		errors.New("no such room"):                                          wire.CodeRoomNotFound,
	} {
		if got, _ := closeStatus(err, wire.CodeRoomNotFound, ""); got != want {
			t.Errorf("%v closes with %d, want %d", err, got, want)
		}
	}
}

type sqlError string

func (e sqlError) Error() string    { return "SQLSTATE " + string(e) }
func (e sqlError) SQLState() string { return string(e) }

// Proves rule 38.4.
func TestOnlyADatabaseThatIsInTroubleMakesClientsRetry(t *testing.T) {
	for want, states := range map[wire.Code][]sqlError{
		wire.CodeInternal: {"08006", "40001", "40P01", "53300", "57014", "58030", "25006", "55P03"},
		wire.CodePolicy:   {"23505", "23503", "22P02", "42501", "P0001", ""},
	} {
		for _, state := range states {
			if got, _ := closeStatus(fmt.Errorf("join: %w", state), wire.CodePolicy, ""); got != want {
				t.Errorf("%v closes with %d, want %d", state, got, want)
			}
		}
	}
}

// Rule 38.4: A transient failure gives no final close code.
func TestOnlyOutagesAreTransient(t *testing.T) {
	_, missing := os.ReadFile("no such room")
	for err, want := range map[error]bool{
		errors.New("no such room"): false,
		missing:                    false,
		errPanic:                   true,
		ErrDetached:                true,
		fmt.Errorf("query: %w", context.DeadlineExceeded):   true,
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}: true,
		&net.OpError{Op: "dial", Err: syscall.ENOENT}:       true,
		&net.DNSError{IsNotFound: true}:                     true,
		&fs.PathError{Err: syscall.EIO}:                     true,
	} {
		if got := isTransient(err); got != want {
			t.Errorf("isTransient(%T) = %v, want %v", err, got, want)
		}
	}
}

// decidingRoom has a Handlers.Error, and records whether its commits were abandoned.
type decidingRoom struct {
	commit.NoStore
	decide    func() Recovery
	abandoned bool
}

func (r *decidingRoom) callError(Failure) Recovery { return r.decide() }
func (r *decidingRoom) Abandon()                   { r.abandoned = true }

func TestPanicAbandonsARoomUnlessErrorContinues(t *testing.T) {
	for name, c := range map[string]struct {
		decide func() Recovery
		phase  phase
		want   error
	}{
		"continue":         {func() Recovery { return Continue }, phaseActive, errContinued},
		"reload":           {func() Recovery { return Reload }, phaseActive, errPanic},
		"Error panics":     {func() Recovery { panic("again") }, phaseActive, errPanic},
		"the room is gone": {func() Recovery { return Continue }, phaseGone, errPanic},
	} {
		r := &decidingRoom{decide: c.decide}
		b := &Backend{cfg: BackendConfig{Log: slog.New(slog.NewTextHandler(io.Discard, nil))}}
		b.lease.Extend(lease.Now(), time.Hour)
		fl := failures{roomEnv: &roomEnv{b: b, commits: r, trace: &roomTrace{}}, room: r, activity: new(roomActivity)}
		fl.kind.Store(&kind{Handlers: Handlers{Error: func(*Room, Failure) Recovery { return Reload }}}) // only shows that there is one
		fl.life.begin()
		fl.life.phase = c.phase
		got := fl.call(wire.HandlerJoin, nil, func() error { panic("broken") })
		if got != c.want || r.abandoned != (c.want == errPanic) {
			t.Errorf("%s: got %v, and abandoned is %v", name, got, r.abandoned)
		}
	}
}

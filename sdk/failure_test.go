package sdk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

type startingUpError struct{}

func (*startingUpError) Error() string    { return "the database system is starting up" }
func (*startingUpError) SQLState() string { return "57P03" }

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

func TestOnlyFailuresMayPass(t *testing.T) {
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
		if got := mayPass(err); got != want {
			t.Errorf("mayPass(%T) = %v, want %v", err, got, want)
		}
	}
}

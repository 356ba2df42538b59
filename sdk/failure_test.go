package sdk

import (
	"errors"
	"fmt"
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

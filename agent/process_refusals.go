package agent

import (
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the errors that a caller gets when the agent is full, or when a user or address starts too many rooms or starts them too
// often. It converts them to the close code of a create, and to a request's Retry-After.

var (
	errAgentFull     = tryLater("The agent runs as many rooms as it may (--max-rooms); try again later")
	errUserRooms     = tryLater("This user has started too many rooms (--max-rooms-per-user); try again when one has ended")
	errAddressRooms  = tryLater("This address has started too many rooms (--max-rooms-per-address); try again when one has ended")
	errUserStarts    = tryLater("This user starts rooms too often (--starts-per-minute); try again later")
	errAddressStarts = tryLater("This address starts rooms too often (--starts-per-minute); try again later")
)

func tryLater(reason string) *sdk.CloseError {
	return &sdk.CloseError{Code: wire.CodeTryLater, Reason: reason}
}

// rateError is the close error of a refusal by a rate limit, together with the longest wait until the caller may start a room.
type rateError struct {
	*sdk.CloseError
	wait time.Duration // at most, until the caller may start a room
}

func (e rateError) Unwrap() error { return e.CloseError }

// refusalOfCreate converts the refusal of a create to a close error whose code tells the node which limit was reached, and whose reason
// has the seconds to wait. It returns other errors unchanged. A refused join, in contrast, has only the code 1013 and the text.
func refusalOfCreate(err error) error {
	refusal, _ := errors.AsType[*sdk.CloseError](err)
	var code wire.Code
	switch refusal {
	case errUserRooms:
		code = wire.CodeUserRooms
	case errAddressRooms:
		code = wire.CodeAddressRooms
	case errUserStarts, errAddressStarts:
		code = wire.CodeStartRate
	case errAgentFull:
		code = wire.CodeAgentFull
	case errAgentStopping:
		code = wire.CodeAgentStops
	default:
		return err
	}

	rate, _ := errors.AsType[rateError](err)
	seconds := uint16(min(math.Ceil(rate.wait.Seconds()), math.MaxUint16))
	return &sdk.CloseError{Code: code, Reason: wire.FormatRefusal(seconds, refusal.Reason)}
}

// setRetryAfter sets the header Retry-After to the seconds to wait, if a rate limit has refused the request.
func setRetryAfter(header http.Header, err error) {
	if rate, ok := errors.AsType[rateError](err); ok {
		header.Set("Retry-After", strconv.Itoa(int(math.Ceil(rate.wait.Seconds()))))
	}
}

package sdk

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"io/fs"
	"net"
	"slices"
	"syscall"
)

var passingErrors = []error{
	errPanic, ErrDetached, ErrGone, context.Canceled, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, driver.ErrBadConn,
}

// databaseError is an error that a database server has sent, as pgx and lib/pq return it.
type databaseError interface {
	error
	SQLState() string
}

// mayPass reports whether a handler's error comes from a failure, such as a database that is down, and not from a decision of
// the application. Its client must then be able to try again.
func mayPass(err error) bool {
	if slices.ContainsFunc(passingErrors, func(passing error) bool { return errors.Is(err, passing) }) {
		return true
	}
	if _, isDatabase := errors.AsType[databaseError](err); isDatabase {
		return true
	}
	if _, isSystemCall := errors.AsType[syscall.Errno](err); isSystemCall {
		_, isNetwork := errors.AsType[*net.OpError](err)
		return isNetwork || !errors.Is(err, fs.ErrNotExist) // a missing file means that there is no such room
	}
	_, isNetwork := errors.AsType[net.Error](err)
	return isNetwork
}

// Package panics describes recovered panics for the log. It omits the panic's value, which may contain a message, token or
// secret. It starts no goroutines.
package panics

import (
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"runtime/debug"
)

// Text returns a description of the recovered value p that is safe to log. For a runtime error, Text returns the error
// message, which contains no user data. For any other value, it returns only the type name.
func Text(p any) string {
	if err, ok := p.(runtime.Error); ok {
		return err.Error()
	}
	return fmt.Sprintf("%T", p)
}

// Attr returns a log attribute with Text(p) and the current stack. Call it from the deferred function that recovered p, so
// that the stack shows where the panic occurred.
func Attr(p any) slog.Attr {
	return slog.Group("", "panic", Text(p), "stack", string(debug.Stack()))
}

// RecoverAndClose recovers from a panic, passes it to report and closes conn. It must be deferred directly. If report is nil,
// the panic continues.
func RecoverAndClose(conn io.Closer, report func(p any)) {
	if report == nil {
		return
	}
	if p := recover(); p != nil {
		report(p)
		defer func() { _ = recover() }() // Close may run into the same bug
		_ = conn.Close()
	}
}

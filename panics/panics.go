// Package panics describes recovered panics for the log. It omits the panic's value, which may contain a message, token or
// secret. It starts no goroutines.
package panics

import (
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
)

// Text returns the type of the recovered value p. For a runtime error it returns the message, which contains no user data.
func Text(p any) string {
	if err, ok := p.(runtime.Error); ok {
		return err.Error()
	}
	return fmt.Sprintf("%T", p)
}

// Attr returns the Text and the stack of a recovered panic as a log attribute. Call it within the deferred function that
// recovers.
func Attr(p any) slog.Attr {
	return slog.Group("", "panic", Text(p), "stack", string(debug.Stack()))
}

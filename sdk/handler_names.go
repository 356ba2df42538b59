package sdk

import (
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// The SDK identifies a handler by its wire.Handler. This file derives the names that users see from the table in package wire.

// handlerName returns a handler's name in Failure.Handler and in the log, such as "Message".
// That is its name in JavaScript with a capital letter, except that create becomes "NewRoom" and release becomes "Gone".
func handlerName(handler wire.Handler) string {
	switch handler {
	case wire.HandlerCreate:
		return "NewRoom"
	case wire.HandlerRelease:
		return "Gone"
	}

	name := handler.String()
	return strings.ToUpper(name[:1]) + name[1:]
}

// handlerNumber is the inverse of handlerName. It returns 0 for an unknown name.
func handlerNumber(name string) wire.Handler {
	const unknown wire.Handler = 0
	for handler := wire.HandlerCreate; handler.String() != unknown.String(); handler++ {
		if handlerName(handler) == name {
			return handler
		}
	}
	return unknown
}

package hathora

// This file keeps the names of release 0.1.0, as deprecated aliases and wrappers.

// Deprecated: Use [FirstMessage].
type First = FirstMessage

// Deprecated: Use [ErrFirstMessage].
var ErrFirst = ErrFirstMessage

// Deprecated: Use [ParseFirstMessage].
func ParseFirst(text bool, b []byte) (FirstMessage, error) { return ParseFirstMessage(text, b) }

// Deprecated: Use [ParseString].
func String(b []byte, max int) (s []byte, n int, err error) { return ParseString(b, max) }

// Deprecated: Use [ParseUVarint].
func UVarint(b []byte) (v uint64, n int, err error) { return ParseUVarint(b) }

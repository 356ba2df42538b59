// Package neterr has portable error numbers of sockets, for use with errors.Is. Package syscall defines names such as ECONNRESET on Windows
// too, but Winsock never returns those values. The package starts no goroutines.
package neterr

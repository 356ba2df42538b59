// Package ancestors reads the environments with which the process's parent, and its parents in turn, were started.
//
// It works on Linux and macOS, and starts no goroutines.
package ancestors

import "os"

// maxDepth ends a cycle, which a reused process ID could cause.
const maxDepth = 64

// Environs returns each ancestor's environment as NAME=VALUE strings, nearest first. It skips those that it cannot read, such as
// another user's. On macOS, the strings include the process's arguments.
func Environs() (environs [][]string) {
	pid := os.Getppid()
	for range maxDepth {
		if pid <= 0 {
			break
		}
		parent, environ := describe(pid)
		if environ != nil {
			environs = append(environs, environ)
		}
		pid = parent
	}
	return environs
}

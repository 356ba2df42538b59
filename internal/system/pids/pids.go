// Package pids tells whether two processes mean the same by a PID. sdk/js/backend/pid-scope.js does the same. It starts no goroutines.
package pids

import (
	"os"
	"strings"
)

// Scope returns the kernel's boot ID and this process's PID namespace, separated by a space. ok is false without Linux's /proc.
func Scope() (scope string, ok bool) {
	bootID, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, namespaceErr := os.Readlink("/proc/self/ns/pid")
	return strings.TrimSpace(string(bootID)) + " " + namespace, bootErr == nil && namespaceErr == nil
}

package testenv

import (
	"os"
	"testing"
)

// CountsMessages declares that a real-time test checks for lost, repeated or reordered messages. Such a fault is rare and may look
// like a timeout, so CI gives no failure of the test a second try.
func CountsMessages(t testing.TB) {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("INVARIANT: this test counts messages, so it gets no second try")
		}
	})
}

// Releases takes commits, the oldest first, and returns those that a test should build. That is only the last one, unless
// TRUNKLINE_ALL_RELEASES is set.
func Releases(commits ...string) []string {
	if os.Getenv("TRUNKLINE_ALL_RELEASES") != "" {
		return commits
	}
	return commits[len(commits)-1:]
}

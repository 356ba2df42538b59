package bubble

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

// Stacks returns the stack of each goroutine in the caller's bubble.
func Stacks() []string { return stacksIn(ownBubble()) }

func ownBubble() string { return bubbleOf(string(debug.Stack())) }

// bubbleOf reads the number in a header such as "goroutine 7 [select (durable), synctest bubble 2]:".
func bubbleOf(stack string) string {
	header, _, _ := strings.Cut(stack, "\n")
	_, rest, _ := strings.Cut(header, "synctest bubble ")
	return rest
}

func stacksIn(bubble string) (stacks []string) {
	dump := make([]byte, 8<<20)
	size := runtime.Stack(dump, true)
	for size == len(dump) {
		dump = make([]byte, 2*size)
		size = runtime.Stack(dump, true)
	}

	for stack := range strings.SplitSeq(string(dump[:size]), "\n\n") {
		if bubbleOf(stack) == bubble {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// waitsForRaft matches the goroutines that a replica abandons when it stops. hashicorp/raft never completes some of the requests that are
// in flight at its shutdown.
var waitsForRaft = regexp.MustCompile(`raft\.\(\*deferError\)\.Error|consensus\.\(\*Replica\)\.drainRequests`)

// checkLeftovers takes the panic with which synctest reports goroutines that outlive a test, and fails only that test. It passes any
// other panic on.
func checkLeftovers(t testing.TB, bubble string, panicked any) {
	if panicked == nil {
		return
	}
	if !strings.Contains(fmt.Sprint(panicked), "blocked goroutines remain") {
		panic(panicked)
	}
	for _, stack := range stacksIn(bubble) {
		if !waitsForRaft.MatchString(stack) {
			t.Errorf("INVARIANT: a goroutine has outlived the test:\n%s", stack)
		}
	}
}

package fakenet

import (
	"net"
	"runtime/debug"
	"strings"
	"syscall"
	"time"
)

const module = "github.com/trunkline-edge/trunkline"

// Dialer returns a dialer of real TCP and UDP sockets that [RejectFakeTime] guards. A timeout of zero means none.
func Dialer(timeout time.Duration) *net.Dialer {
	return &net.Dialer{Timeout: timeout, Control: RejectFakeTime}
}

// RejectFakeTime is a dialer's Control hook that panics if one of this module's tests dials in fake time. Such a test would reach
// whatever listens on the machine. An error would not fail it, because most callers retry. Users' tests are not affected.
func RejectFakeTime(_, addr string, _ syscall.RawConn) error {
	// Only the clock of a synctest bubble has no monotonic reading, which Round strips.
	if now := time.Now(); now != now.Round(0) {
		return nil
	}

	if build, ok := debug.ReadBuildInfo(); ok && build.Main.Path == module && strings.HasSuffix(build.Path, ".test") {
		panic("a test in fake time dialed the real address " + addr + ": use the in-memory network of test/memnet")
	}
	return nil
}

package sdk

import (
	"errors"
	"io"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/internal/protocol/redial"
)

// maxUrgentBackoff is the longest delay between the dials of a backend that has rooms. It replaces redial.MaxDelay, because the rooms'
// clients are waiting.
const maxUrgentBackoff = 500 * time.Millisecond

// dialSchedule decides which address a backend dials next, after what delay, and with what timeout.
type dialSchedule struct {
	*redial.Schedule
	// timeout limits each dial. It doubles after a failed round of addresses, up to dialTimeout, in case the network or DNS is slow, unless
	// the backend has rooms and has reached a node in that round. A successful registration sets it anew, from the duration of its dial.
	timeout time.Duration
	urgent  bool // the backend has rooms
	reached bool // a node has accepted a TCP connection in the current round
}

func newDialSchedule(addrs []string, inOrder bool) *dialSchedule {
	return &dialSchedule{Schedule: redial.New(addrs, inOrder), timeout: initialDialTimeout}
}

// next returns the next address and the delay before dialing it, which is at most maxUrgentBackoff for a backend with rooms. After each
// round of addresses it doubles the dial timeout, unless the backend has rooms and has reached a node in that round.
func (s *dialSchedule) next() (addr string, wait time.Duration) {
	if s.RoundOver() {
		if !s.urgent || !s.reached { // otherwise the network is fine, and a dead address must not delay each round for longer
			s.timeout = backoff.Next(s.timeout, initialDialTimeout, dialTimeout)
		}
		s.reached = false
	}
	if s.urgent {
		return s.Next(maxUrgentBackoff)
	}
	return s.Next(redial.MaxDelay)
}

// recordDial sets s.reached if a dial's result shows that it has reached a node: a success, an HTTP status, or a network error after the
// connect that is no timeout. io.EOF counts too, because a node without a lease ends the TLS handshake at once.
func (s *dialSchedule) recordDial(err error) {
	failed, isNetwork := errors.AsType[*net.OpError](err)
	_, answered := errors.AsType[websocket.StatusError](err)
	failedAfterDial := isNetwork && failed.Op != "dial"
	s.reached = s.reached || err == nil || answered || errors.Is(err, io.EOF) || failedAfterDial && !failed.Timeout()
}

// adaptTimeout sets the dial timeout to twice the duration of a successful dial, clamped between initialDialTimeout and
// dialTimeout. A backend on a slow network can then reconnect with its first dial.
func (s *dialSchedule) adaptTimeout(took time.Duration) {
	s.timeout = min(max(2*took, initialDialTimeout), dialTimeout)
}

// failureLogInterval is the minimum time between log messages about the same failing address.
const failureLogInterval = time.Minute

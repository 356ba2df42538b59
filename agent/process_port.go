package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

const (
	// Rooms' processes get their ports from this range. It lies below the systems' ephemeral ports, so that no other socket gets a room's
	// port by chance while the process starts.
	firstPort    = 20000
	portCount    = 10000
	maxPortTries = 100
	// listenPoll is the time between two checks whether a starting process listens. It adds to the wait of the room's first client.
	listenPoll = 4 * time.Millisecond
)

// reservedPorts is the set of the ports that this program's agents have given out.
var reservedPorts sync.Map

// portReservation holds a port for one room's process, and keeps other rooms away from it also while that process does not listen yet, or
// no longer. Otherwise the clients of two rooms could reach the same process.
type portReservation struct {
	port string
	lock io.Closer // on Linux, an abstract socket that excludes the machine's other agents
}

// reservePort picks random ports until one is free on host, and reserves it against other rooms and agents until release is called. It
// fails after maxPortTries.
func reservePort(host string) (r *portReservation, err error) {
	for range maxPortTries {
		r = &portReservation{port: strconv.Itoa(firstPort + rand.N(portCount))}
		_, taken := reservedPorts.LoadOrStore(r.port, nil)
		if taken {
			continue
		}
		err = r.claim(host)
		if err == nil {
			return r, nil
		}
		r.release()
	}
	return nil, fmt.Errorf("find a free port on %s: %w", host, err)
}

func (r *portReservation) claim(host string) (err error) {
	if hasAbstractSockets() {
		r.lock, err = net.Listen("unix", "@trunkline-port-"+r.port)
		if err != nil {
			return err
		}
	}

	// Test the port by connecting to it, and count it as free if that fails. Listening would be unsafe, because a fork on another thread
	// could keep a copy of the listening socket, which would pass for the room's process.
	conn, err := fakenet.Dialer(portCheckTimeout()).Dial("tcp", net.JoinHostPort(host, r.port))
	if err != nil {
		return nil
	}
	_ = conn.Close()
	return errors.New("the port is in use")
}

// portCheckTimeout returns the time after which a silent port counts as free: 20 ms on Windows, and a second elsewhere. Windows takes
// seconds to report a closed port, so each start waits the whole time there. Other systems report it at once unless they drop the packets,
// so a busy agent gets time to notice an open one.
func portCheckTimeout() time.Duration {
	if runtime.GOOS == "windows" {
		return 20 * time.Millisecond
	}
	return time.Second
}

func (r *portReservation) release() {
	if r.lock != nil {
		_ = r.lock.Close()
	}
	reservedPorts.Delete(r.port)
}

// awaitPort calls probe every listenPoll until it succeeds, which shows that the port is open. It returns false if ctx ends first.
func awaitPort(ctx context.Context, probe func(context.Context) error) bool {
	for chans.Sleep(ctx, listenPoll) {
		if probe(ctx) == nil {
			return true
		}
	}
	return false
}

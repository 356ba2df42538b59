package request

import (
	"net"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// hookedStream stands in for TLS, and calls afterWrite while WriteLayered still holds the records.
type hookedStream struct {
	net.Conn
	afterWrite func()
}

func (s *hookedStream) Write(p []byte) (int, error) {
	defer s.afterWrite()
	return s.Conn.Write(p)
}

// The timer can end a batch just as a Write checks for pending output. That Write must not wait forever.
func TestWriteReturnsAfterAConcurrentBatchIsSent(t *testing.T) {
	socket, _ := testnet.Pair(t) // a Conn without a socket reports every write
	synctest.Test(t, func(t *testing.T) {
		pc := pipe.NewConn(socket, pipe.Options{})
		defer pc.Close()
		stream := &hookedStream{Conn: pc}
		c := &Conn{Conn: stream, pc: pc, drained: make(chan struct{}, 1)}
		c.http2 = newHTTP2Server(new(http.Server), c)

		returned := make(chan error, 1)
		stream.afterWrite = func() {
			go func() { returned <- c.awaitDrained() }()
			synctest.Wait()
		}
		c.http2.out.begin()
		_, _ = c.Write(make([]byte, 20<<10))
		c.http2.out.end()

		synctest.Wait()
		if len(returned) == 0 {
			t.Errorf("Write still blocks, with %d bytes pending", pc.Pending())
		}
	})
}

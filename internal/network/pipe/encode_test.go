package pipe

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

func TestSlowEncoderKeepsTheOrderAndBlocksNoCaller(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	budget := memory.NewBudget(1 << 20)
	w := NewWriter(NewConn(near, Options{Budget: budget}))
	proceed := make(chan struct{})
	twice := func(p []byte) []byte {
		<-proceed
		return bytes.Repeat(p, 2)
	}
	m := budget.Share(ratelimit.Consumer{}, []byte("bc"))
	b := w.AppendEncoded(append(w.Acquire(), 'a'), m.Bytes()[:1], m, twice)
	w.Release(w.AppendEncoded(b, m.Bytes()[1:], m, twice))
	m.Release()
	_ = w.Flush()
	w.Release(append(w.Acquire(), 'd'))
	w.CloseAfterFlush(time.Second)
	close(proceed)
	if got, err := io.ReadAll(far); string(got) != "abbccd" {
		t.Errorf("got %q, %v", got, err)
	}
	if used, _ := budget.Used(); used != 0 {
		t.Errorf("%d bytes are still charged", used)
	}
}

package link

import (
	"sync/atomic"
	"testing"
	"time"
)

// eager is the receiver of a flow with frames to send. It looks for space whenever it is told that there is some.
type eager struct {
	*inbox
	flow  atomic.Pointer[Flow]
	calls atomic.Int64
	many  chan struct{} // closed at the hundredth call
}

func (e *eager) Writable() {
	if e.calls.Add(1) == 100 {
		close(e.many)
	}
	if f := e.flow.Load(); f != nil && f.Pending() < pauseMark {
		e.inbox.Writable()
	}
}

// A flow waits because another one is about to send much. The node does not tell it again and again that there is space.
func TestFlowWaitsWhileAnotherOneIsAboutToSend(t *testing.T) {
	w := newWorld(t)
	w.router(2, nil)
	a := w.router(1, nil)
	e := &eager{inbox: newInbox("eager"), many: make(chan struct{})}
	f := a.Flow(2, 5, 1, e)
	e.flow.Store(f)
	s := f.link.s
	s.reserved.Add(pauseMark) // as Send does first
	if f.Pending() < pauseMark {
		t.Error("the flow does not wait")
	}
	s.wakeWriter()
	select {
	case <-e.many:
		t.Error("the flow is told without end")
	case <-time.After(50 * time.Millisecond):
	}
	s.reserved.Add(-pauseMark)
	s.flush(false)
	select {
	case <-e.writable:
	case <-time.After(patience):
		t.Error("the flow waits although there is space")
	}
}

package edge

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

func (f *fakeTunnel) SendNotice(n tunnel.Notice) {
	if _, asks := n.(tunnel.AskActivity); asks {
		f.record("ask")
	}
	if f.onNotice != nil {
		f.onNotice(n)
	}
}

// askActivity lets two operators ask at once, and checks what the backend gets.
func (m *moveFixture) askActivity(features wire.Features, wantFrames string) <-chan *wire.Activity {
	synctest.Wait()
	m.backends[0].features = features
	m.backends[0].takeFrames()
	answers := make(chan *wire.Activity, 2)
	for range 2 {
		go func() { answers <- m.nodes[0].r.owner.Activity(m.t.Context(), room7) }()
	}
	synctest.Wait()
	if got := m.backends[0].takeFrames(); got != wantFrames {
		m.t.Errorf("the backend got %q, want %q", got, wantFrames)
	}
	return answers
}

func TestOperatorsShareOneQuestionAboutARoom(t *testing.T) {
	withFailureReports(t, [2]string{}, func(t *testing.T, m *moveFixture) {
		answers := m.askActivity(0, "ask")
		stale, want := wire.Activity{Ticks: 1}, wire.Activity{Ticks: 60}
		epoch := m.row().Epoch
		m.nodes[0].fromBackend(m.backends[0], func(s tunnel.Sink) {
			s.Noticed(tunnel.Measured{Room: 7, Epoch: epoch - 1, Activity: &stale})
			s.Noticed(tunnel.Measured{Room: 7, Epoch: epoch, Activity: &want})
		})
		for range 2 {
			if got := <-answers; got == nil || *got != want {
				t.Errorf("an operator got %+v", got)
			}
		}

		start := time.Now()
		if got := <-m.askActivity(0, "ask"); got != nil || time.Since(start) > time.Second {
			t.Errorf("without an answer, an operator got %+v after %v", got, time.Since(start))
		}
	})
}

func TestProxiesAreNotAskedForActivity(t *testing.T) {
	withFailureReports(t, [2]string{}, func(t *testing.T, m *moveFixture) {
		if got := <-m.askActivity(wire.FeatureProxy, ""); got != nil {
			t.Errorf("an operator got %+v", got)
		}
	})
}

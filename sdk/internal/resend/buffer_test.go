package resend

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func TestSessionKeepsItsNewestUnacknowledgedMessages(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	sizes := []int{0, 1, 64, 64, 64, 1000, maxInline, maxInline + 1}
	for _, limit := range []int{0, 5000, 64 << 10} {
		var m Buffer
		var want [][]byte
		for step := range 3000 {
			data := bytes.Repeat([]byte{byte(step)}, sizes[random.IntN(len(sizes))])
			switch n := random.IntN(20); {
			case n == 0:
				acked := random.IntN(len(want) + 1)
				m.Ack(m.First() - 1 + uint64(acked))
				want = want[acked:]
			case n < 5:
				m.AddShared(data, limit)
				want = append(want, data)
			default:
				m.Add(data, limit)
				want = append(want, bytes.Clone(data))
				clear(data) // the application reuses its buffer
			}
			for sizeOfMessages(want) > limit {
				want = want[1:]
			}
			var got [][]byte
			for _, data := range m.All {
				got = append(got, data)
			}
			if !slices.EqualFunc(got, want, bytes.Equal) {
				t.Fatalf("limit %d, step %d: the %d kept messages differ from the %d expected ones", limit, step, len(got), len(want))
			}
		}
	}
}

func sizeOfMessages(messages [][]byte) (size int) {
	for _, data := range messages {
		size += len(data) + MessageOverhead
	}
	return size
}

// addAndAck sends 200 messages, and acknowledges all but the last 8.
func addAndAck(m *Buffer) {
	var data [64]byte
	for range 200 {
		m.Add(data[:], 1<<20)
	}
	m.Ack(m.last - 8)
}

func TestBusySessionKeepsMessagesWithoutAllocating(t *testing.T) {
	var m Buffer
	addAndAck(&m)
	if n := testing.AllocsPerRun(100, func() { addAndAck(&m) }); n > 0 {
		t.Errorf("200 messages cause %v allocations", n)
	}
}

func TestSessionFreesItsMemoryAfterABacklog(t *testing.T) {
	const limit = 1 << 20
	var m Buffer
	for range 5000 {
		if m.Add(make([]byte, 1000), limit); cap(m.log.items) > 2*limit {
			t.Fatalf("the session uses %d bytes for an absent client", cap(m.log.items))
		}
	}
	for range 2 {
		addAndAck(&m)
	}
	if n := cap(m.log.items); n > 64<<10 {
		t.Errorf("the session uses %d bytes after its client has returned", n)
	}
	m.Ack(m.last)
	if runtime.GC(); m.log.items != nil || m.log.spare.Value() != nil {
		t.Error("the idle session has kept its memory")
	}
}

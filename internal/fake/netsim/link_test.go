package netsim

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLinkDelaysDropsAndKeepsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link, start := NewLink(1), time.Now()
		link.SetPath(Path{Delay: time.Second, Jitter: time.Second, Loss: 0.5})
		arrived := make(chan int, 100)
		for i := range 100 {
			link.Send(func() {
				if took := time.Since(start); took < time.Second || took >= 2*time.Second {
					t.Errorf("packet %d took %v, want 1s to 2s", i, took)
				}
				arrived <- i
			})
		}
		time.Sleep(time.Minute)
		var got []int
		for len(arrived) > 0 {
			got = append(got, <-arrived)
		}
		if dropped := link.Dropped(); dropped < 25 || dropped > 75 || dropped+len(got) != 100 || !slices.IsSorted(got) {
			t.Errorf("dropped %d packets and delivered %v, want about half in order", dropped, got)
		}

		link.SetPath(Path{Delay: time.Second})
		link.Send(func() { t.Error("a packet in flight survived the cut") })
		link.SetCut(true)
		link.Send(func() { t.Error("a packet crossed the cut") })
		time.Sleep(time.Minute)
	})
}

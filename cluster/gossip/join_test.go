package gossip_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestNewNodeJoinsOnlyAFewOfManySeeds(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		var names, addrs []string
		var first *node
		for i := range 20 {
			name, ip := fmt.Sprint("n", i), fmt.Sprint("10.0.0.", i+1)
			n := w.start(w.config(name, w.host(name, ip), addrs[:min(i, 1)]...))
			if names, addrs = append(names, name), append(addrs, ip+":7946"); i == 0 {
				first = n
			}
		}
		first.waitFor(10*time.Second, "all seeds", hasLiveMembers(names...))
		time.Sleep(2 * time.Second) // the seeds learn of each other
		n := w.start(w.config("new", w.host("new", "10.0.1.1"), addrs...))
		n.waitFor(time.Second, "all nodes", hasLiveMembers(append(names, "new")...))
		time.Sleep(time.Second)
		if joins := strings.Count(n.logs.String(), "Initiating push/pull"); joins == 0 || joins > 12 {
			t.Errorf("the node has exchanged its state with %d of 20 seeds", joins)
		}
	})
}

package clustertest

import (
	"testing"
	"testing/synctest"
	"time"
)

// Bubble runs a parallel test in a synctest bubble, and lets 10 s of fake time pass at its end. The fake clock advances only while all
// goroutines are blocked, so a slow machine cannot cause timeouts.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(10 * time.Second) }) // let memberlist's last probe finish
		test(t)
	})
}

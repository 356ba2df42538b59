package agent

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeAtAnotherAgentIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o outages
		ann := clientKey{user: "ann"}
		o.suspend(ann, time.Now().Add(-3*time.Second))
		time.Sleep(outageTTL / 2)
		if waited := time.Since(o.resume(ann)); waited != 3*time.Second {
			t.Errorf("the client has waited for %v", waited)
		}
	})
}

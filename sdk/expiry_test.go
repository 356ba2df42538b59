package sdk

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAnUnusedRoomExpires(t *testing.T) {
	for name, c := range map[string]struct {
		releaseAfter, idle time.Duration
		unwanted, written  bool
		use                roomUse
		want               bool
	}{
		"idle":                            {idle: idleRelease, use: roomUse{stored: true}, want: true},
		"not idle for long":               {idle: idleRelease - 1, use: roomUse{stored: true}},
		"without a store":                 {idle: idleRelease},
		"with a caller":                   {idle: idleRelease, use: roomUse{stored: true, callers: 1}},
		"kept by its alarm":               {idle: idleRelease, use: roomUse{stored: true, hasWork: true}},
		"just written":                    {idle: idleRelease, written: true, use: roomUse{stored: true}},
		"just written, with ReleaseAfter": {releaseAfter: time.Second, idle: time.Second, written: true, use: roomUse{stored: true}, want: true},
		"unwanted":                        {unwanted: true, want: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := expiry{releaseAfter: c.releaseAfter}
			e.unwanted.Store(c.unwanted)
			e.start(func() {})
			defer e.stop()
			time.Sleep(c.idle)
			if c.written {
				c.use.writtenAt = time.Now()
			}
			if got := e.check(c.use); got != c.want {
				t.Errorf("%s: expired is %v", name, got)
			}
		})
	}
}

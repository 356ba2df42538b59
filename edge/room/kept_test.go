package room

import "testing"

func TestResendHasTheUnacknowledgedMessages(t *testing.T) {
	for _, c := range []struct {
		acked, first uint64
		want         string
		ok           bool
	}{{0, 1, "abc", true}, {1, 2, "bc", true}, {1, 3, "c", true}, {3, 4, "", true}, {2, 2, "", false}, {0, 5, "", false}} {
		var k keptMessages
		for i, message := range []string{"a", "b", "c"} {
			k.add(uint64(i+1), []byte(message))
		}
		k.dropThrough(c.acked)
		count, ok := k.beginResend(c.first)
		got := ""
		for range count {
			message, _ := k.nextToResend()
			got += string(message)
			k.resent()
		}
		_, more := k.nextToResend()
		if running := k.resendDone() != nil; got != c.want || ok != c.ok || running != c.ok || more {
			t.Errorf("%+v: resent %q; ok %v, running %v, more %v", c, got, ok, running, more)
		}
	}
}

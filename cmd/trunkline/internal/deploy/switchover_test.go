package deploy

import "testing"

func TestInterruptedEtcdMemberAlwaysStartsAgain(t *testing.T) {
	for _, stop := range []string{"true", "false"} {
		h := localHost(t, "syd", `systemctl() { printf '%s,' "$1" >>"$work/calls"; [ "$1" != stop ] || `+stop+`; }
			# A stand-in that takes no time.
			sleep() { :; }; calls() { cat "$work/calls"; }`)
		err := h.call("interrupt_etcd")
		if got, _ := h.run("calls"); got != "stop,start," || (err == nil) != (stop == "true") {
			t.Errorf("if the stop is %s: got %q and %v", stop, got, err)
		}
	}
}

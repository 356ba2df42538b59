package main

import (
	"os/exec"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// A round kills its nodes before it computes the load of other programs.
func TestExitedChildrenCountAsOwnLoad(t *testing.T) {
	before := ownSeconds()
	child := exec.Command("sh", "-c", "i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done")
	testenv.Check(t, child.Run())
	used := (child.ProcessState.UserTime() + child.ProcessState.SystemTime()).Seconds()
	const rounding = 2.0 / ticksPerSecond
	if got := ownSeconds() - before; got < used-rounding {
		t.Errorf("counted %.3f s, but the child used %.3f s", got, used)
	}
}

func TestUsageCountsContextSwitches(t *testing.T) {
	var before, after usage
	before.addProcess("self")
	const sleeps = 10
	for range sleeps {
		time.Sleep(time.Millisecond)
	}
	after.addProcess("self")
	if got := after.switches - before.switches; got < sleeps/2 {
		t.Errorf("counted %v context switches for %d sleeps", got, sleeps)
	}
}

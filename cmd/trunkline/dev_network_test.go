package main

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestBadNetworkFlagsRejectBadValues(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"dev --lag=-5ms":    "must be between 0 and",
		"dev --lag 100":     "such as 500ms",
		"dev --lag 100s":    "invalid --lag 1m40s: must be between 0 and 5s",
		"dev --jitter 6s":   "invalid --jitter 6s: must be between 0 and 5s",
		"dev --loss 200%":   "invalid --loss 200%: must be between 0% and 100%",
		"dev --loss=-1%":    "invalid --loss -1%: must be between 0% and 100%",
		"dev --loss Inf%":   "must be between 0% and 100%",
		"dev --loss 0.02":   "with a percent sign",
		"dev --loss 2":      "with a percent sign",
		"dev --loss NaN%":   "with a percent sign",
		"serve --lag 100ms": "--lag",
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, withFreePorts(strings.Fields(args)...)...); status != exitUsage || !strings.Contains(term.err.String(), want) {
			t.Errorf("%s: status %d, want %q in: %s", args, status, want, term.err.String())
		}
	}
}

func TestOnlyDevHasABadNetworkAndKeepsItInRange(t *testing.T) {
	t.Parallel()
	expectFailure := func(a *testNode, network admin.DevNetwork, status int, want string) {
		t.Helper()
		err := adminClientOf(t, a).SetDevNetwork(t.Context(), network)
		if f, ok := errors.AsType[*admin.Failure](err); !ok || f.Status != status || !strings.Contains(f.Message, want) {
			t.Errorf("%+v: got %v, want status %d with %q", network, err, status, want)
		}
	}
	dev := startNode(t, "dev", "--lag", "100ms", "--jitter", "20ms", "--loss", "0.5%")
	dev.out.await(t, "100 ms of lag, 20 ms of jitter and 0.5% loss")
	for network, want := range map[admin.DevNetwork]string{
		{LagMillis: -1}:      "invalid lagMillis -1: must be between 0 and 5000",
		{LagMillis: 5001}:    "invalid lagMillis",
		{JitterMillis: -1}:   "invalid jitterMillis",
		{JitterMillis: 1e30}: "invalid jitterMillis",
		{LossPercent: -1}:    "invalid lossPercent",
		{LossPercent: 200}:   "invalid lossPercent 200: must be between 0 and 100",
	} {
		expectFailure(dev, network, http.StatusBadRequest, want)
	}
	want := admin.DevNetwork{LagMillis: 100, JitterMillis: 20, LossPercent: 0.5}
	if got, err := adminClientOf(t, dev).DevNetwork(t.Context()); err != nil || got != want {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
	expectFailure(startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir()), want, http.StatusNotFound, "run 'trunkline dev'")
}

func adminClientOf(t *testing.T, a *testNode) *admin.Client {
	t.Helper()
	c, err := admin.NewClient(a.adminURL(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

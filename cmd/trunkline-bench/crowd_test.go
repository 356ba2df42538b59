package main

import (
	"context"
	"testing"
)

func TestCrowdCountsLostAndRepeatedMessages(t *testing.T) {
	p := &player{sent: 7}
	for _, number := range []uint32{1, 2, 2, 5, 6} { // 3 and 4 are lost, and 7 has no reply
		p.reply.Tally.add(number, 1)
	}
	p.reply.Tally.add(6, 2)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var report crowdReport
	(&crowd{players: []*player{p}}).count(ctx, &report)
	if report.Sent != 7 || report.Lost != 3 || report.Repeated != 1 || report.Retried != 1 {
		t.Errorf("got %+v", report)
	}
}

func TestCrowdFailsOnlyForDisconnectsFromLivingNodes(t *testing.T) {
	for node, wantFailures := range map[string]int{"killed": 0, "living": 1} {
		c, result := &crowd{deadNode: "killed", disconnects: map[[2]string]int{{node, "EOF"}: 2}}, new(crowdResult)
		if result.addDisconnects("disconnected", c.follow(t.Context(), crowdOrder{})); len(result.failures) != wantFailures {
			t.Errorf("the %s node causes the failures %v", node, result.failures)
		}
	}
}

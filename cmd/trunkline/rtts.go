package main

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/dns/nearest"
)

const (
	// rttsEvery is how often a node asks the others for the round trips that they have measured, and how long they may take.
	rttsEvery = 3 * time.Second
	// maxSilence is how long clients are led to a node that has stopped answering. Gossip may need over 10 s when a region dies.
	maxSilence = 7 * time.Second
	// maxClientURL bounds the URL that another node reports for its clients.
	maxClientURL = 300
)

// learnRTTs polls the other nodes for their round trips and client URLs until ctx ends. The poll is also a health check: publicNodes
// counts a node as not ready after maxSilence without an answer.
func (n *node) learnRTTs(ctx context.Context) error {
	tick := time.NewTicker(rttsEvery)
	defer tick.Stop()
	for {
		var nodes []nearest.Node
		for _, m := range n.publicNodes() {
			nodes = append(nodes, nearest.Node{Name: m.Name, Region: m.Region, RTT: m.RTT, Ready: m.Ready})
		}
		n.rtts.SetNodes(nodes)
		n.askRTTs(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// askRTTs fetches new measurements from the other nodes. The first line of an answer is that node's URL for clients.
func (n *node) askRTTs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rttsEvery)
	defer cancel()
	n.callOthers(ctx, methodRTTs, n.rtts.Question, func(node string, answer []byte) {
		url, news, ok := bytes.Cut(answer, []byte("\n"))
		err := errors.New("the answer has no valid URL")
		if ok && len(url) <= maxClientURL {
			n.offers.reports.Store(node, peerReport{string(url), time.Now()})
			err = n.rtts.Take(node, news)
		}
		if err != nil {
			n.log.Debug("ignored what another node has measured", "peer", node, "err", err)
		}
	})
}

func (n *node) answerRTTs(_ context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
	if !n.joined.Load() {
		return nil, errNotUp
	}
	news, err := n.rtts.Answer(body)
	return slices.Concat([]byte(n.clientURL()+"\n"), news), err
}

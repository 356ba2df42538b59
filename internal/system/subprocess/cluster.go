package subprocess

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/localtoken"
)

// WaitForCluster waits up to a minute for all nodes to become ready. With three or more nodes, it also waits for three
// voters, so that the cluster survives the loss of any one node.
func WaitForCluster(ctx context.Context, nodes []*Dev) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, node := range nodes {
		for {
			_, err := Get(ctx, "http://"+node.Admin+"/readyz")
			if err == nil && len(nodes) >= 3 {
				err = node.checkVoters(ctx, 3)
			}
			if err == nil {
				break
			}
			if !chans.Sleep(ctx, 20*time.Millisecond) {
				return fmt.Errorf("wait for cluster to become ready: %w (last error: %v)", context.Cause(ctx), err)
			}
		}
	}
	return nil
}

func (d *Dev) checkVoters(ctx context.Context, want int) error {
	body, err := Get(ctx, "http://"+d.Admin+"/v1/raft/peers")
	if err != nil {
		return err
	}
	var raft struct{ Peers []struct{ Voter bool } }
	if err := json.Unmarshal(body, &raft); err != nil {
		return fmt.Errorf("decode Raft peers: %w", err)
	}

	voters := 0
	for _, peer := range raft.Peers {
		if peer.Voter {
			voters++
		}
	}
	if voters < want {
		return fmt.Errorf("cluster has %d voters, want at least %d", voters, want)
	}
	return nil
}

// Get sends a GET request to a URL on a node's admin port, and returns the response's body. Any status other than 200 is an error.
func Get(ctx context.Context, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}

	client := http.Client{Transport: localtoken.Transport{}}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: unexpected status %s", req.URL, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

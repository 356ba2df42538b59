package gossip

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

// Config holds the settings of a Gossip: the node's name and metadata, its keys, addresses and seeds, and the callbacks for loads and
// probes. All fields except Advertise, Report, OnProbe and Now are required.
type Config struct {
	// Name identifies this node and stays the same across restarts.
	Name string
	// Cluster is the cluster's name. It labels every packet and stream, and traffic with another label is dropped.
	Cluster string
	Meta    Meta
	Profile Profile
	// Keys returns the primary key for encryption, and all keys that are accepted for decryption.
	Keys func() (primary []byte, all [][]byte)
	// KeysChanged returns a channel that is closed when the keys change.
	KeysChanged func() <-chan struct{}

	Network nodeport.Network
	// Bind is the listen address for TCP and UDP. Port 0 picks a port that is free for both.
	Bind string
	// Advertise is the ip:port at which peers reach this node. It defaults to the listen address. Port 0 is replaced by the
	// listen port.
	Advertise string
	// Seeds returns the ip:port addresses of the nodes that should be members. The node keeps trying to join those that are not live peers.
	Seeds func() []string

	// Loads is called every second. It returns the backends' loads to send, and the name of their recipient or "" for all live peers.
	Loads func() (loads []Load, to string)
	// OnLoad is called with the backends' loads that a known peer has sent. It must not block and must be safe for concurrent use.
	OnLoad func(loads []Load)

	// Report returns the bytes that this node adds to its answer to a probe. The whole answer must fit in one packet.
	Report func() []byte
	// OnProbe receives the round trip of each probe that a peer has answered, and that peer's report. It must not block.
	OnProbe func(peer string, rtt time.Duration, report []byte)

	// Now returns the wall clock that this node compares with those of its peers. The default is time.Now.
	Now func() time.Time
	Log *slog.Logger
}

func (c *Config) validate() error {
	if err := validateName(c.Name); err != nil {
		return err
	}
	if c.Cluster == "" || len(c.Cluster) > 255 {
		return fmt.Errorf("invalid cluster name %.300q: must be 1 to 255 bytes", c.Cluster)
	}
	if c.Profile > MultiRegion {
		return fmt.Errorf("unknown profile %d: want OneRegion or MultiRegion", c.Profile)
	}
	return c.Meta.Validate()
}

// Profile selects timeouts that suit the latency between nodes.
type Profile uint8

// These are the timing profiles, for nodes in one region and for nodes in several regions.
const (
	OneRegion Profile = iota
	MultiRegion
)

// Timing holds the intervals and timeouts of gossip's probes and state exchanges, which depend on the profile. A small cluster detects a
// dead node within four to six probe intervals.
type Timing struct {
	Probe        time.Duration // interval between probes
	ProbeTimeout time.Duration // how long to wait for an ack before asking other nodes to probe
	Suspicion    int           // suspicion timeout in probe intervals, scaled by log10 of the cluster size
	PushPull     time.Duration // interval between full state exchanges
	Stream       time.Duration // timeout of a TCP exchange
}

// Timing returns the profile's gossip intervals and timeouts, which are longer for MultiRegion.
func (p Profile) Timing() Timing {
	if p == MultiRegion {
		return Timing{Probe: time.Second, ProbeTimeout: 500 * time.Millisecond, Suspicion: 4, PushPull: 30 * time.Second, Stream: 10 * time.Second}
	}
	return Timing{Probe: 500 * time.Millisecond, ProbeTimeout: 400 * time.Millisecond, Suspicion: 3, PushPull: 15 * time.Second, Stream: 5 * time.Second}
}

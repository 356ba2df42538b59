package gossip

import (
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// delegate receives memberlist's callbacks and log lines. The callbacks must not call into memberlist, because most of them
// run under its lock.
type delegate struct{ *Gossip }

// errRejected marks errors that the delegate has logged already.
var errRejected = errors.New("peer rejected")

// NotifyAlive is called by memberlist when a node is announced as alive. If that node has invalid metadata or belongs to another cluster,
// NotifyAlive logs a warning and returns an error, so that memberlist ignores the node.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	m, err := parseMember(n)
	if err != nil {
		d.log.Warn("gossip: ignoring a node with invalid metadata", "peer", fmt.Sprintf("%.*q", maxName, n.Name), "err", err)
		return fmt.Errorf("%w: %w", errRejected, err)
	}
	return d.checkIncarnation(m)
}

// NotifyMerge is called by memberlist with a peer's member list during a join. It returns an error, which rejects the join, if the list
// includes a node from another cluster that has neither died nor left.
func (d delegate) NotifyMerge(nodes []*memberlist.Node) error {
	for _, n := range nodes {
		m, err := parseMember(n)
		if err != nil || n.State == memberlist.StateDead || n.State == memberlist.StateLeft {
			continue
		}
		if err := d.checkIncarnation(m); err != nil {
			return err
		}
	}
	return nil
}

func (d delegate) checkIncarnation(m Member) error {
	ours, theirs := d.localMeta().Incarnation, m.Meta.Incarnation
	if ours == theirs {
		return nil
	}
	d.foreignLog.Log(slog.LevelWarn, string(theirs[:]),
		"gossip: refused a node of another cluster with the same name and key; "+
			"to move it here, restart it with an empty data directory and --join",
		"peer", m.Name, "address", m.Addr, "cluster", d.cfg.Cluster,
		"incarnation", hex.EncodeToString(ours[:]), "theirs", hex.EncodeToString(theirs[:]))
	return fmt.Errorf("%w: node belongs to another cluster (incarnation %x)", errRejected, theirs)
}

func parseMember(n *memberlist.Node) (Member, error) {
	ip, ok := netip.AddrFromSlice(n.Addr)
	if !ok {
		return Member{}, fmt.Errorf("invalid gossip IP address: got %d bytes, want 4 or 16", len(n.Addr))
	}
	if n.Port == 0 {
		return Member{}, fmt.Errorf("invalid gossip address %s: port is 0", ip)
	}
	meta, err := parseMeta(n.Meta)
	return Member{Name: n.Name, Addr: netip.AddrPortFrom(ip.Unmap(), n.Port), Meta: meta}, errors.Join(err, validateName(n.Name))
}

func (d delegate) NotifyJoin(n *memberlist.Node) { d.NotifyUpdate(n) }

func (d delegate) NotifyUpdate(n *memberlist.Node) {
	if m, err := parseMember(n); err == nil {
		d.members.markLive(m)
	}
}

func (d delegate) NotifyLeave(n *memberlist.Node) { d.members.markGone(n.Name) }

func (d delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, ack []byte) {
	d.members.update(n.Name, func(m *Member) { m.RTT, m.clock = rtt, parseClockReading(ack, rtt) })
	if d.cfg.OnProbe != nil {
		d.cfg.OnProbe(n.Name, rtt, ack[min(len(ack), timeSize):])
	}
}

func (d delegate) AckPayload() []byte {
	ack := appendTime(nil, d.cfg.Now())
	if d.cfg.Report != nil {
		ack = append(ack, d.cfg.Report()...)
	}
	return ack
}

func (d delegate) NotifyMsg(b []byte) {
	msg, err := parseMessage(b)
	if err != nil {
		d.log.Warn("gossip: dropped an invalid message")
		return
	}
	if _, known := d.Member(msg.name); !known || msg.name == d.cfg.Name {
		return
	}

	switch msg.kind {
	case kindLeaving:
		d.members.markLeaving(msg.name)
	case kindLoads:
		d.cfg.OnLoad(msg.loads)
	}
}

func (d delegate) NodeMeta(int) []byte { return d.localMeta().encode() }

func (delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}

const maxLogLine = 256

// Write logs one of memberlist's lines, such as "[WARN] memberlist: text": routine ones at debug level, the others as warnings, and none
// after shutdown. Warnings that start with the same four words share a rate limit.
func (d delegate) Write(line []byte) (int, error) {
	level, text, _ := strings.Cut(strings.TrimSpace(string(line[:min(len(line), maxLogLine)])), " ")
	text, _, _ = strings.Cut(strings.TrimPrefix(text, "memberlist: "), " meta:")
	isAfterRestart := strings.HasPrefix(text, "Refuting an alive message") // memberlist logs this warning after every restart
	routine := level == "[DEBUG]" || level == "[INFO]" || isAfterRestart

	switch {
	case d.transport.isClosed(): // errors are expected during shutdown
	case routine, strings.Contains(text, errRejected.Error()):
		d.cfg.Log.Debug("gossip: " + text)
	default:
		words := strings.Fields(text)
		d.log.Log(slog.LevelWarn, strings.Join(words[:min(len(words), 4)], " "), "gossip: "+text)
	}
	return len(line), nil
}

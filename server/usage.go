package server

import (
	"cmp"
	"context"
	"path/filepath"
	"strconv"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/server/adminapi"
	"github.com/trunkline-edge/trunkline/server/mesh"
	"github.com/trunkline-edge/trunkline/server/usage"
	"github.com/trunkline-edge/trunkline/wire"
)

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// startUsage starts the recorder before the components that feed it, so that it stops after them.
func (n *node) startUsage(p *dataPlane) (err error) {
	s := n.cfg
	if s.Usage == "off" {
		return nil
	}
	cfg := usage.Config{
		MaxBytes: int64(s.UsageSize), Node: s.NodeID, Region: s.Region, Key: n.cluster.MACKey(), Now: time.Now, Log: n.log,
		Backends: n.usageBackends, Spread: n.spread, IsListed: n.cluster.Table().IsListed,
		Peers: func() []usage.Peer { return mesh.UsagePeers(n.cluster) },
	}
	if s.DataDir != "" {
		cfg.Path = filepath.Join(s.DataDir, "usage.db")
	}
	if p.usage, err = usage.Open(cfg); err == nil {
		n.components.start(context.Background(), "usage", p.usage.Run)
	}
	return err
}

func (n *node) usageBackends() (backends []usage.Backend) {
	p := n.joined.Load()
	if p == nil {
		return nil
	}
	for _, b := range n.cluster.Table().AllBackends() {
		a := p.router.Attachment(b.ID)
		backends = append(backends, usage.Backend{
			App: b.App, Name: b.BackendName, Sessions: a.Sessions, Attached: a.Connected, Rooms: b.Rows, Queued: a.Queued, RTT: a.RTT,
		})
	}
	return backends
}

// recordEvent receives each event once in the cluster. It may run under the table's lock, so it must not block or call the table.
func (n *node) recordEvent(app wire.AppID, e admin.Event) {
	if n.joined.Load() != nil && n.usage != nil && n.usage.Record(app, &e) {
		n.exportEvent(e)
	}
}

// recordTableEvent records a change of the table. Every node applies the change, so only the leader records it.
func (n *node) recordTableEvent(app wire.AppID, e admin.Event) {
	if n.cluster.IsLeader() {
		n.recordEvent(app, e)
	}
}

func (n *node) recordAttachment(id wire.BackendID) {
	if b, ok := n.cluster.Table().Backend(id); ok {
		n.recordEvent(b.App, admin.Event{Time: time.Now(), Kind: admin.EventBackendAttached, Backend: b.BackendName, NodeID: n.cfg.NodeID, Region: n.cfg.Region})
	}
}

func (n *node) recordHold(h edge.Hold) {
	assignments := map[wire.Epoch]admin.Assignment{}
	for _, a := range n.history.Room(h.App, h.Room).Assignments {
		assignments[wire.Epoch(a.Epoch)] = a
	}
	before, after := assignments[h.Epoch], assignments[h.Next]
	for _, s := range h.Sessions {
		e := n.sessionEvent(admin.EventHeld, h.Since, s)
		e.Epoch, e.Backend = uint64(h.Epoch), before.BackendName
		if !h.Until.IsZero() {
			e.Kind, e.Time, e.WaitedMillis = admin.EventContinued, h.Until, millis(h.Until.Sub(h.Since))
			switch h.Next {
			case h.Epoch:
			case 0:
				e.Kind, e.Backend, e.Previous, e.Cause = admin.EventUnserved, "", before.BackendName, before.Cause
			default:
				e.Kind, e.Epoch, e.Backend = admin.EventMoved, uint64(h.Next), after.BackendName
				e.Previous, e.Cause = before.BackendName, cmp.Or(before.Cause, admin.CauseUnknown)
			}
		}
		n.recordEvent(h.App, e)
	}
}

func (n *node) sessionEvent(kind string, at time.Time, info client.SessionInfo) admin.Event {
	s := adminapi.DescribeSession(n.cfg.NodeID, info)
	e := admin.Event{
		Time: at, Kind: kind, User: s.User, Name: s.Name, SessionID: s.SessionID, Transport: s.Transport, Room: s.Room, RoomName: s.RoomName,
		Backend: n.backendOf(info), NodeID: s.NodeID, Region: n.cfg.Region, RTTMillis: s.RTTMillis,
	}
	if info.ClientTag != 0 {
		e.Client = strconv.FormatUint(uint64(info.ClientTag), 36)
	}
	return e
}

// backendOf returns the name of the backend that has a session's room, or "".
func (n *node) backendOf(s client.SessionInfo) string {
	table := n.cluster.Table()
	id, _ := wire.RoomOf(s.App, s.Room)
	row, _ := table.Lookup(s.App, id)
	backend, _ := table.Backend(row.Backend)
	return backend.BackendName
}

// sessionRecorder implements [client.Recorder].
type sessionRecorder struct{ *node }

func (n sessionRecorder) Joined(j client.Join) {
	took := usage.JoinTime{Handshake: j.Handshake, Login: j.Login, Backend: j.Backend}
	n.usage.RecordJoinTime(j.App, j.Transport, took)
	e := n.sessionEvent(admin.EventJoined, time.Now(), j.SessionInfo)
	if e.JoinMillis = millis(took.Total()); j.Resumed {
		e.Kind = admin.EventResumed
	}
	n.recordEvent(j.App, e)
}

func (n sessionRecorder) Measured(m client.Measurement) {
	t := m.Traffic
	n.usage.RecordTraffic(m.App, usage.Traffic{
		User: m.User, Transport: m.Transport, Backend: n.backendOf(m.SessionInfo),
		RTT: t.RTT, BytesIn: t.BytesIn, BytesOut: t.BytesOut, PacketsOut: t.PacketsOut, PacketsLost: t.PacketsLost,
	})
	if m.RTTChanged {
		n.recordEvent(m.App, n.sessionEvent(admin.EventRTTChanged, time.Now(), m.SessionInfo))
	}
}

func (n sessionRecorder) Disconnected(d client.Disconnect) {
	e := n.sessionEvent(admin.EventLeft, d.Time, d.SessionInfo)
	e.Code, e.Reason, e.Fault, e.LossPercent = uint64(d.Code), d.Reason, string(d.Fault), 100*d.Loss
	if d.ByBackend { // the backend's own text may be game data
		if e.Reason = "Closed by the backend"; d.Fault != client.FaultBackend {
			e.Reason = d.Code.Reason()
		}
	}
	switch {
	case d.Rejected:
		if _, exists := n.cluster.Table().App(d.App); !exists { // a client without a token can name any app
			return
		}
		if e.Kind, e.SessionID = admin.EventRefused, ""; d.User == "" {
			e.Room, e.RoomName, e.Backend = "", "", ""
		}
	case d.MayResume:
		e.Kind = admin.EventDisconnected
	}
	n.recordEvent(d.App, e)
}

package owner

import (
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// ProcessReport is a frame of the kind wire.TraceProcess, with its sender. The room may have left that backend, or never have been there.
type ProcessReport struct {
	App         wire.AppID
	BackendName string
	Room        wire.RoomID
	Epoch       wire.Epoch
	News        wire.ProcessNews
	Process     uint64 // identifies one of the room's processes
	Body        string // not checked
}

// passProcessReport hands a frame to onProcess, which may be nil.
func (c *backendConn) passProcessReport(f tunnel.Trace, onProcess func(ProcessReport)) {
	if onProcess == nil || c.Conn.Features()&wire.FeatureProcesses == 0 {
		return
	}
	onProcess(ProcessReport{
		App: c.process.App, BackendName: c.process.Name, Room: f.Room, Epoch: f.Epoch, News: wire.ProcessNews(f.Code), Process: f.Index, Body: f.User,
	})
}

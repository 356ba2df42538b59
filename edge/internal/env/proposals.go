package env

import (
	"context"
	"errors"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// LogFailedProposal passes a failed change of a room's row to ReportProposal, which counts and logs it, with the room's ID as an attribute.
func (e *Env) LogFailedProposal(command string, app wire.AppID, id wire.RoomID, err error) {
	e.ReportProposal(command, app, err, "room", id.String())
}

// ReportProposal logs why a change of the table was not applied. An expected error (see isOrdinary) is logged at debug level. Any other is
// counted, and logged as a warning at a limited rate. attrs are log attributes that describe the subject of the change.
func (e *Env) ReportProposal(command string, app wire.AppID, err error, attrs ...any) {
	attrs = append([]any{"command", command, "app", app.String(), "err", err}, attrs...)
	failed := e.CountFailedProposal(err)
	warn := false
	if failed {
		warn = e.MayLog("proposal "+command, app.String())
	}

	switch {
	case warn:
		e.Log.Warn("a change of the table failed", attrs...)
	case !e.Stopped():
		e.Log.Debug("proposal was not applied", attrs...)
	}
}

// CountFailedProposal counts a proposal's error in Stats.ProposalsFailed, and returns true. It counts nothing and returns false if the
// router has stopped, or if the error is expected even in a healthy cluster.
func (e *Env) CountFailedProposal(err error) bool {
	if e.Stopped() || isOrdinary(err) {
		return false
	}
	e.Stats.ProposalsFailed.Add(1)
	return true
}

// isOrdinary reports whether a proposal's error is expected in a healthy cluster: another change came first, an operator has deleted
// the app, or the caller no longer waits for the result.
func isOrdinary(err error) bool {
	return errors.Is(err, placement.ErrStale) || errors.Is(err, placement.ErrNoApp) || errors.Is(err, context.Canceled)
}

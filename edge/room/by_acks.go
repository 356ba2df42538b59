package room

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file finds a message that crashes or blocks backends which cannot be traced, because their SDK or a node is too old for
// package crashes.
//
// A message is suspect if two backends have ended before acknowledging it. The next backend receives suspect messages one at a
// time, through an Isolator. If that backend ends too, the node drops the message in flight. The first crash makes no message
// suspect, because waiting for each acknowledgement would slow down every failover.
//
// When a tunnel ends, its owner node reports the unacknowledged messages to all nodes. So the count follows a client to any
// node. A report counts only once its backend is gone: a backend that returns with its rooms has not crashed.
//
// The search has three parts. The owner node's byAcks reports a tunnel's end, the InFlightLog of each node keeps the reports, and each
// session's byAcks applies them on the client's node. isolation.go makes the suspect messages take turns.

const (
	crashTTL = 10 * time.Minute
	// maxCrashes limits the crashes that are kept for one client, and maxCrashedClients limits the number of such clients.
	maxCrashes        = 8
	maxCrashedClients = 100_000
)

// A Sender is a hash that identifies one client in one room, across its connections.
type Sender [16]byte

// SenderOf returns the Sender of a session, which is a hash of its room, client ID and user. The user is included because client IDs are
// not secret.
func SenderOf(s *tunnel.Session) Sender {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 128), uint64(s.Room))
	sum := sha256.Sum256(append(append(b, s.Client[:]...), s.User...))
	return Sender(sum[:])
}

// InFlight is the range of a client's messages that a backend has been sent in an epoch, and has not acknowledged.
type InFlight struct {
	Sender      Sender
	Epoch       wire.Epoch
	First, Last uint64
}

// A crash is the end of a backend that had messages of a client in flight.
type crash struct {
	InFlight
	backend wire.BackendID
}

// withCrash returns a copy of crashes in which c is the only entry of its epoch. It keeps the maxCrashes newest epochs, oldest first.
func withCrash(crashes []crash, c crash) []crash {
	crashes = append(slices.DeleteFunc(slices.Clone(crashes), func(old crash) bool { return old.Epoch == c.Epoch }), c)
	slices.SortFunc(crashes, func(a, b crash) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return crashes[max(0, len(crashes)-maxCrashes):]
}

// InFlightLog keeps the owner nodes' reports of messages that were in flight when a tunnel ended. It is safe for concurrent use.
type InFlightLog struct {
	env *env.Env // never changes after init

	mu       sync.Mutex                         // makes Add atomic
	crashes  env.Expiring[appSender, []crash]   // at most one for each epoch, oldest first
	reported env.Expiring[wire.BackendID, bool] // false if a part of the report did not fit
}

type appSender struct {
	app    wire.AppID
	sender Sender
}

func (l *InFlightLog) init(e *env.Env) {
	l.env = e
	l.crashes.Limit = maxCrashedClients
	l.reported.Limit = maxCrashedClients
	l.crashes.ShareBy(e, func(k appSender) wire.AppID { return k.app })
}

func (l *InFlightLog) sweep() {
	l.crashes.Sweep()
	l.reported.Sweep()
}

// Add records for each client in the report which messages were in flight when a tunnel of the backend ended. It also records that the
// backend has a report, and whether all of it has fit into the log. The entries expire after crashTTL.
func (l *InFlightLog) Add(app wire.AppID, backend wire.BackendID, report []InFlight) {
	l.mu.Lock()
	defer l.mu.Unlock()

	complete, known := l.reported.Get(backend)
	complete = complete || !known
	for _, f := range report {
		key := appSender{app, f.Sender}
		earlier := l.crashes.Take(key)
		fits := l.crashes.Add(key, withCrash(earlier, crash{f, backend}), crashTTL)
		complete = complete && fits
	}

	l.reported.Take(backend)
	l.reported.Add(backend, complete, crashTTL)
}

func (l *InFlightLog) hasReport(backend wire.BackendID) bool {
	complete, _ := l.reported.Get(backend)
	return complete
}

// LastSuspect returns the sequence number up to which a session's messages are suspect, because they were in flight in two backend
// crashes. It returns 0 if none is.
func (l *InFlightLog) LastSuspect(app wire.AppID, s *tunnel.Session) uint64 {
	lastSuspect, _ := l.judge(app, s, nil)
	return lastSuspect
}

// judge goes through a session's backend crashes: those in the log, and those in unreported, which only the session knows. It returns the
// sequence number of the last message that was in flight in two crashes and is thus suspect, and that of the last one which must be
// dropped after a third. Each is 0 if there is none.
func (l *InFlightLog) judge(app wire.AppID, s *tunnel.Session, unreported []crash) (lastSuspect, drop uint64) {
	l.mu.Lock()
	crashes, _ := l.crashes.Get(appSender{app, SenderOf(s)})
	l.mu.Unlock()

	for _, c := range unreported {
		crashes = withCrash(crashes, c)
	}

	var lastInCrash uint64
	for _, c := range crashes {
		if _, live := l.env.LiveBackend(c.backend); live {
			continue
		}
		if c.First <= lastSuspect {
			drop = c.First
		}
		if c.First <= lastInCrash {
			lastSuspect = max(lastSuspect, c.Last)
		}
		lastInCrash = max(lastInCrash, c.Last)
	}
	return lastSuspect, drop
}

// byAcks holds the backend crashes that only one session knows of, and the session's turn to send a suspect message. It lives on the
// client's node.
type byAcks struct {
	unreported []crash   // the crashes that are missing from the InFlightLog, oldest first; guarded by the room's lock
	turn       Isolation // holds the Isolator of the session's path while a suspect message is in flight; needs no lock
}

// noteCrash remembers which of the session's messages were in flight when previous.Backend ended, in case its owner node never reports
// that: the owner node may have died too, or may run an older version. It remembers nothing if the end was reported, or if a suspect
// message was sent together with others, because the crash then proves nothing against that message.
func (x *byAcks) noteCrash(log *InFlightLog, previous Row, messages *delivery.ToBackend) {
	wasShared := x.turn.shared.Swap(false)
	first, count := messages.InFlight()
	if count == 0 || wasShared || log.hasReport(previous.Backend) {
		return
	}
	inFlight := InFlight{Epoch: previous.Epoch, First: first, Last: messages.Next() - 1}
	x.unreported = withCrash(x.unreported, crash{inFlight, previous.Backend})
}

// markSuspects marks the session's messages that were in flight in two backend crashes as suspect. It returns the number of the last one
// that has been in flight in a third crash, which the caller must drop, or 0.
func (x *byAcks) markSuspects(log *InFlightLog, app wire.AppID, info *tunnel.Session, messages *delivery.ToBackend) (drop uint64) {
	lastSuspect, drop := log.judge(app, info, x.unreported)
	messages.Suspect(lastSuspect)
	return drop
}

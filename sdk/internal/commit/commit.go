// Package commit keeps a backend's rooms in its store. A room records its changes with [Commits.Changed], defers any output that must wait
// for their commit with [Commits.After], and calls [Commits.Advance] between its handlers until [Commits.Close]. The package knows
// nothing of sessions, tunnels or handlers. It sees a room only through [Room] and [Content].
//
// Each room has these parts, which have the same names in sdk/js/backend:
//
//   - [Committer], in commits.go, runs a commit from its start to its result. [NoStore] takes its place in a backend without a store.
//   - storedRoom, in stored.go, numbers the changes and copies them into checkpoints.
//   - commitSchedule, in schedule.go, decides when a commit starts and when the room pauses.
//   - roomWriter, in room_writer.go, makes the calls to the store, and cleaner deletes obsolete files behind it.
//   - handledMessages, in handled.go, and keyedRequests, in keyed.go, recognize duplicates. keyBudget limits the keys.
//
// All rooms of a backend share a [StoreMonitor], which checks the store. Its parts are storeHealth and storeIdentity.
//
// The room's worker makes all calls, unless a method says otherwise. Commits and deletions of files run on goroutines of
// Config.Goroutines. Each call to the bucket has a goroutine of its own, which is left behind if the call hangs.
package commit

import (
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// Commits is the interface through which a room commits, whether or not it has a store. Its own four methods are enough to delay every
// acknowledgement and response until its commit, and each embedded interface says what it adds. Features that exist only with a store, such
// as opening, alarms and keyed requests, use the further methods of [Committer].
type Commits interface {
	// Changed counts a change of the given kind, which says that the room may differ from its last checkpoint and needs a commit.
	Changed(kind Change)
	// After calls finish with true when the changes so far are committed, which may be at once, or with false when they never will be. It
	// does not wait, and finish may run on the commit's goroutine.
	After(finish func(saved bool))
	// Advance takes the result of a finished commit, and starts or schedules the next. It does not block, except in an abandoned room, where
	// it tries one last commit and then fails all waiters.
	Advance()
	// Close is the last call, for a room that is gone. Depending on how, it makes one try to commit the last changes, deletes the room from
	// the store, or does neither, and blocks until that has ended. Each function from After that is still waiting then gets false.
	Close(how Ending)

	Duplicates
	Pacing
	Leaving
	Progress
}

// Change is the kind of a change, which decides whether the next commit writes to the store.
type Change uint8

const (
	Plain          Change = iota // the next commit writes only if the checkpoint differs from the stored state
	Use                          // like Plain, and its write keeps the room from being idle
	Do                           // like Plain, for a function of sdk.Room.Do that is about to run
	MustWrite                    // the next commit writes even the same content
	EvenIfUnwanted               // the next commit writes even a room that has accepted no one
)

// Duplicates is the part of Commits that keeps a message from running twice when its client resends it to the room's next backend. In its
// methods, seq is the message's number, or 0 for an unreliable message.
type Duplicates interface {
	// RecordMessage stores seq as the client's last handled message for the next commit, and reports whether its handler should run. It
	// should not for a duplicate, nor for a message that has failed before. An unreliable message always runs, and is not stored.
	RecordMessage(client ClientKey, seq uint64) bool
	// RecordFailure adds a reliable message to the stored list of failed ones, so that the next backend skips it when it repeats the
	// uncommitted messages. The list keeps only the newest MaxFailedMessages.
	RecordFailure(client ClientKey, seq uint64)
	// HasFailed reports whether a message is in the list of failed ones, to which this or an earlier backend has added it with RecordFailure.
	HasFailed(client ClientKey, seq uint64) bool
}

// Pacing is the part of Commits that hurries commits and pauses the room. Without it, a commit would always start a second after a change,
// even if a client waits for it, and the room could run ahead of its store without a limit.
type Pacing interface {
	// Hurry lets the next commit start as soon as none is in flight.
	Hurry()
	// Received adds a reliable message, whose acknowledgement waits for a commit, to its client's unsaved bytes. The next commit becomes
	// urgent once those reach a limit.
	Received(client ClientKey, size int)
	// ExpectAck is called when a client waits for the acknowledgement of its messages. If any of them are unsaved, the next commit does not
	// wait for Config.SaveEvery.
	ExpectAck(client ClientKey)
	// Left is called at the end of a session. If the client has uncommitted messages, it makes the next commit urgent, because nobody would
	// resend them after a crash.
	Left(client ClientKey)
	// Ticked adds how late a tick has started to a moving average. A room whose ticks are late commits less often.
	Ticked(late time.Duration)

	// Pause blocks and commits the room while it is too far ahead of its commits for its next event: no commit has succeeded within
	// Config.PauseAfter, or, in a room without ticks, the sender of next has too many uncommitted bytes. It reports whether it has waited.
	Pause(now time.Time, next Message) (waited bool)
	// AdvanceWithoutLease is for a worker that waits for its lease. It calls Advance only if something waits for a commit or the backend is
	// stopping, so that Content.Save does not run otherwise. The returned channel is signaled when the worker should call again.
	AdvanceWithoutLease() <-chan struct{}
}

// Leaving is the part of Commits that decides which state the room's next backend finds in the store. A room calls its methods before
// Close, because the node may place the room again before Close is called.
type Leaving interface {
	// Abandon makes the room's changes since the last checkpoint, and all later ones, never reach the store.
	Abandon()
	// SaveWithRetries blocks the room and tries a commit every second, until its changes are committed or the room is abandoned or gone.
	SaveWithRetries()
	// DelayRelease sleeps before the release of an abandoned room that has been opened several times without a commit. The sleep doubles with
	// each such time, from a second up to maxReleaseDelay. The room's next backend gets the same messages, and would fail at once.
	DelayRelease()
}

// Progress is the part of Commits that reports what is committed, and whether the room is abandoned. Its methods change nothing.
type Progress interface {
	// Uncommitted reports whether the store may lack a change.
	Uncommitted() bool
	// Abandoned reports whether the room's content must never be saved again.
	Abandoned() bool
	// Saved returns the content of the last commit, or nil if the store has none. The caller must not modify it.
	Saved() []byte
}

// ClientKey identifies a client by its user and its client ID. Client IDs are not secret, so without the user one user could take over
// another user's session.
type ClientKey struct {
	User string
	ID   wire.ClientID
}

// Message describes a reliable message that is about to be handled: its client, its size, and a way to ask whether the client uses UDP.
// The zero value stands for any other event.
type Message struct {
	Client ClientKey
	Size   int
	Sender interface{ UsesUDP() bool } // asked only if the client is far ahead
}

// Ending tells Close what to do with a room that is gone: keep its last commit, try to commit its last changes, or delete it.
type Ending uint8

const (
	KeepLastCommit Ending = iota // the room has not finished loading, so it has nothing to add
	KeepChanges                  // the last changes get one try, which fails if the next backend has opened the room
	Discard                      // the room's creation has failed
)

// Wait is a reason for which a Committer blocks its room: the room is being read, needs a commit's result, has had no successful commit
// for too long, or has a client with too much uncommitted data.
type Wait uint8

const (
	WaitOpen    Wait = iota // the room is being read
	WaitSave                // the room needs the result of a commit
	WaitOverdue             // no commit has succeeded within Config.PauseAfter
	WaitLead                // a client has sent too much that is not committed
)

// Status is a set of flags that tell a Committer whether its room is active, gone, being deleted or still without an accepted caller.
type Status struct {
	Active   bool // the room is loaded, and has not begun to leave
	Gone     bool // the room was evicted
	Deleting bool // a deletion takes the place of the next commit
	Unwanted bool // the room has accepted no one, so it needs no first commit
}

// Room is the interface through which a Committer asks its room for its status, wakes it, and reports the results of commits.
type Room interface {
	Status() Status
	// HasTicks reports whether the room has a game loop. Unlike Status, it is called for each message, and takes no lock.
	HasTicks() bool
	// HasPostBacklog reports whether the room's outbox is more than half full.
	HasPostBacklog() bool
	// Wake makes the worker call Advance. Any goroutine may call it.
	Wake()
	// Stall records that the room stands still for the given reason, until the returned function end is called.
	Stall(why Wait) (end func())
	// AwaitReminder blocks the commit's goroutine until the cluster would load the room for an alarm or posts, or has refused to.
	AwaitReminder() error

	// Committed is called after each successful commit, even one that needed no write, with the state that the store then has.
	Committed(state *store.State)
	// Deleted is called once, after the room's deletion from the store.
	Deleted()
	// Rejected tells the room that the bucket keeps rejecting the commits of this room alone, so that it asks for another backend.
	Rejected()
	// Unsavable tells the room that it was abandoned, because saving its content keeps failing.
	Unsavable()
	// GiveUp is called when the room is abandoned and so can never commit again. The room must then release itself.
	GiveUp()
}

// Content is the interface through which a Committer reads the parts of a checkpoint from its room: the application's bytes, the name, the
// kind, the alarm, the posts, and the players and clients.
type Content interface {
	// DeferAcks makes the acknowledgements of the handled messages wait for this checkpoint's commit, by passing them to After. It passes
	// the open calls of sdk.Room.Committed to Confirm in the same way.
	DeferAcks()
	// Save returns the application's bytes. The room may go on changing them, so the caller copies what it keeps.
	Save() ([]byte, error)
	Name() string
	Kind() string
	Alarm() store.Alarm
	// Outbox returns the room's unsent posts, and Senders the last post from each other room. The results are never modified afterwards.
	// A deleted room keeps only its recent senders.
	Outbox() store.Outbox
	Senders(deleted bool) store.Senders
	// Players returns the connected players, for a new checkpoint. last is the list of the previous checkpoint.
	Players(last []store.Player) []store.Player
	// Clients returns the clients that have a session, or nil if the room is gone.
	Clients() map[ClientKey]bool
}

// NoStore is the Commits of a backend without a store. It lets every message run, After calls finish at once, and all else does nothing.
type NoStore struct{}

func (NoStore) Changed(Change)                {}
func (NoStore) After(finish func(saved bool)) { finish(true) }
func (NoStore) Advance()                      {}
func (NoStore) Close(Ending)                  {}

func (NoStore) RecordMessage(ClientKey, uint64) bool { return true }
func (NoStore) RecordFailure(ClientKey, uint64)      {}
func (NoStore) HasFailed(ClientKey, uint64) bool     { return false }

func (NoStore) Hurry()                               {}
func (NoStore) Received(ClientKey, int)              {}
func (NoStore) ExpectAck(ClientKey)                  {}
func (NoStore) Left(ClientKey)                       {}
func (NoStore) Ticked(time.Duration)                 {}
func (NoStore) Pause(time.Time, Message) bool        { return false }
func (NoStore) AdvanceWithoutLease() <-chan struct{} { return nil }

func (NoStore) Abandon()         {}
func (NoStore) SaveWithRetries() {}
func (NoStore) DelayRelease()    {}

func (NoStore) Uncommitted() bool { return false }
func (NoStore) Abandoned() bool   { return false }
func (NoStore) Saved() []byte     { return nil }

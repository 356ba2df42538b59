package placement

import "github.com/trunkline-edge/trunkline/wire"

// Command is a conditional change to the table. Its result depends only on the table, the command and the index of its log
// entry.
type Command interface {
	Kind() Kind
	layout(c *codec)
	apply(c *tableState, index uint64) Result
}

// Kind identifies the type of a command in a log entry. The values are stored on disk, so they must never be changed or
// reused.
type Kind uint8

// Each Kind identifies the command type of the same name.
const (
	KindForm       Kind = 1
	KindOpenLease  Kind = 2
	KindEndLease   Kind = 3
	KindPutKey     Kind = 4
	KindRemoveKey  Kind = 5
	KindBindNode   Kind = 6
	KindRevoke     Kind = 7
	KindUnbind     Kind = 8
	KindRecover    Kind = 9
	KindRequest    Kind = 10
	KindRaiseLevel Kind = 11
	KindExclude    Kind = 12
	KindRegister   Kind = 16
	KindMarkGone   Kind = 17
	KindDrain      Kind = 18
	KindCreate     Kind = 32
	KindMove       Kind = 33
	KindConfirm    Kind = 34
	KindRemove     Kind = 35
	KindRelease    Kind = 36
	KindUntaint    Kind = 37
	KindClaim      Kind = 38
	KindSetApp     Kind = 48
	KindDeleteApp  Kind = 49

	KindRegisterVersioned Kind = 19
	KindEndBackend        Kind = 23
	KindRequireVersion    Kind = 39
	KindTransfer          Kind = 40
	KindSetFollowingApp   Kind = 50
	KindSetAppOptions     Kind = 51
	KindFillKey           Kind = 52
	KindSetAppHTTP        Kind = 53

	KindSetProfile    Kind = 13
	KindFinishProfile Kind = 14

	KindRegisterAttempt Kind = 31
	KindReleaseAttached Kind = 47

	KindRegisterStored Kind = 24
	KindFillStore      Kind = 25
	KindAdoptStore     Kind = 26
	KindReserveVersion Kind = 41
	KindCancelReminder Kind = 114
	KindReportFailure  Kind = 42

	KindSetRoles        Kind = 27
	KindPrepareBackends Kind = 28

	KindCreateWithHome Kind = 43
	KindSetHome        Kind = 44
	KindAbandon        Kind = 45

	KindPutRecord     Kind = 64
	KindDeleteRecords Kind = 65
	KindTakeLock      Kind = 66
	KindDropLock      Kind = 67

	KindPutBan     Kind = 80
	KindRemoveBan  Kind = 81
	KindExpireBans Kind = 82

	KindPutRoute    Kind = 96
	KindDeleteRoute Kind = 97

	KindHoldReminder  Kind = 112
	KindRest          Kind = 113
	KindRestWithRetry Kind = 115
	KindBeginScan     Kind = 116
	KindRecordScan    Kind = 117

	KindRegisterUnchecked Kind = 118
	KindReportStore       Kind = 119
)

// Outcome is the status of an applied command.
type Outcome uint8

// Done means success. Every other outcome gives the reason why a command was not applied.
const (
	Done      Outcome = iota + 1
	Stale             // the command's precondition does not hold
	Held              // the backend name or lock is in use; Result identifies the holder
	NoBackend         // the backend is gone or belongs to another app
	NoApp             // the app is unknown or being deleted
	Full              // a limit is reached
	Again             // the command conflicts with an earlier command in the same entry, and can be retried
	Refused           // the command is invalid, or the cluster is not formed
	Denied            // the node is revoked, or has a different pinned key
)

// Result holds a command's outcome and any values that the command returns.
type Result struct {
	Outcome Outcome
	Epoch   wire.Epoch     // new epoch after Create, Move, Transfer or Claim
	Backend wire.BackendID // backend that Register attached, or the conflicting backend
	Gen     wire.Gen       // generation of Backend
	Node    wire.LeaseID   // the new lease after OpenLease, or the holder's lease after Register or TakeLock
	// Known is true if a Register reattached an existing backend, or if a Request was a duplicate.
	Known bool
}

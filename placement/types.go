package placement

import (
	"crypto/ed25519"
	"crypto/subtle"
	"encoding/json"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// Row describes a room's assignment: its backend, that backend's owner node, the epoch, and the state of the row. It includes the backend's
// current state, so that one lookup is enough to check both Epoch and Gen.
type Row struct {
	Backend wire.BackendID
	Node    wire.LeaseID // lease of the node that holds the backend's tunnel
	Epoch   wire.Epoch
	Gen     wire.Gen // increases each time the backend reattaches
	Native  bool     // the backend speaks the native protocol
	// Tentative means that a client has asked for the room, and the backend has yet to confirm that the room exists. The row of
	// an unfinished create in a log from below FinalCreateLevel is tentative too.
	Tentative bool
	// Free means that the backend is gone and the room can be placed again. Backend and Epoch describe the last assignment.
	Free bool
	// VersionRequired means that a client of the room has required Version. A move to another version clears the field.
	VersionRequired bool
	Version         string // the backend's version, or empty
	// Taint names a previous backend that may still hold a stale copy of the room. It is empty if there is no such backend.
	Taint string
}

// Backend describes a registered backend process. Login aliases the table's memory and must not be modified.
type Backend struct {
	ID          wire.BackendID
	App         wire.AppID
	BackendName string // at most MaxBackendName bytes
	Native      bool
	Incarnation [16]byte     // zero for Hathora backends
	Region      string       // at most MaxRegion bytes
	Version     string       // version of the backend's program, or empty
	Capacity    uint32       // preferred number of rooms, or 0 if undeclared
	Store       wire.StoreID // 0 without a store, and below MemosLevel
	StoreFault  wire.StoreFault
	Node        wire.LeaseID
	Gen         wire.Gen // starts at 1 and increases each time the backend reattaches
	Draining    bool     // the backend gets no new rooms
	Standby     bool     // the backend is draining, but gets the rooms that no other can serve
	Gone        bool     // the backend has ended, so its rooms can move
	Rows        int      // number of assigned rooms
	Login       json.RawMessage
}

// Lease is a node's right to act for the cluster. A node opens a new lease each time it starts, and the leader decides when
// the lease ends.
type Lease struct {
	ID     wire.LeaseID
	Node   string // node ID, at most MaxNodeID bytes
	Number uint32 // short node number that starts at 1 and survives restarts
	Boot   uint32 // number of leases that the node has opened, including this one
	Region string
	// NodeAddr and GossipAddr are the node's advertised addresses, each at most MaxAddr bytes.
	NodeAddr, GossipAddr string
	Key                  [32]byte // SHA-256 of the node's public key, or zero
	Level                uint16   // highest feature level that the node supports
}

// NodeInfo is what the table keeps of a node, with or without an open lease: its number, boot count, pinned key and region, whether it is
// revoked, and when a lease of it last ended.
type NodeInfo struct {
	Node    string
	Number  uint32   // short node number that survives restarts
	Boot    uint32   // 0 if the node never had a lease
	Key     [32]byte // zero until the node's key is pinned
	Revoked bool     // the node is banned until Unbind
	Region  string   // region of the node's last lease
	// Ended is the Unix time at which a lease of the node last ended, or 0. The node may still have another open lease.
	Ended int64
}

// ClusterInfo holds a cluster's name, profile, first region, generation and random ID. It is fixed after Form, except that Recover changes
// Generation and Incarnation, and SetProfile, FinishProfile and RaiseLevel change Profile.
type ClusterInfo struct {
	Name        string // at most MaxName bytes
	Profile     uint8  // OneRegion, MultiRegion, LeavingMultiRegion or ShorteningLeases
	Region      string // region of the node that formed the cluster, at most MaxRegion bytes
	Generation  uint32 // upper 24 bits of every epoch, or 0 before Form
	Incarnation [16]byte
}

// These are the values of ClusterInfo.Profile. A profile selects timeouts that suit the cluster's network latency. The last two are
// interim states, while longer leases expire.
const (
	OneRegion uint8 = iota
	MultiRegion
	// LeavingMultiRegion is the state between MultiRegion and OneRegion: nodes get OneRegion's leases, but may still hold MultiRegion's.
	LeavingMultiRegion
	// ShorteningLeases is MultiRegion just after ShortLeasesLevel was reached: nodes may still hold the leases of the lower levels.
	ShorteningLeases
)

// Key is the public key that verifies a node's tokens, with its ID, the lease that has published it, and when that lease has ended.
type Key struct {
	ID     string // JWT key ID, at most MaxKeyID bytes
	Public [32]byte
	// Lease is the node lease that published the key.
	Lease wire.LeaseID
	// Retired is the Unix time at which the lease ended, or 0 while it is open.
	Retired int64
}

// NodeOfKey returns the ID of the node that has published a token key. A key's ID has the form NODE.BOOT, so that is the part before the
// last dot, or "" if there is no dot.
func NodeOfKey(id string) string { return id[:max(0, strings.LastIndexByte(id, '.'))] }

// Switch is a boolean setting that can defer to the node's default.
type Switch uint8

// These are the values of a Switch. Default uses the node's setting. On and Off override that setting.
const (
	Default Switch = iota
	On
	Off
)

// AppSettings holds an operator's settings for an app. Zero values select the node's default.
type AppSettings struct {
	Name        string // display name, at most MaxName bytes
	MaxRooms    uint64 // defaults to DefaultMaxRooms
	MaxMessage  uint32 // maximum size of a client message in bytes, capped by the node's limit
	MaxConns    uint32 // maximum client connections per node
	Greeting    bool   // send a CONNECTED frame to each Hathora backend that registers
	URLTokens   Switch // whether Hathora clients may pass their token in the URL
	PinnedLogin json.RawMessage
	// FollowPlayers, if true, lets the app's rooms move to the region of their users. The plain command SetApp does not store it.
	FollowPlayers bool
	// RoomsEndWithBackend, if true, ends the rooms of a backend that is gone, instead of moving them. Only the commands SetAppOptions and
	// SetAppHTTP store it.
	RoomsEndWithBackend bool
	// ServeWithoutQuorum, if true, keeps the app's rooms running on a node whose lease has expired. Only the commands SetAppOptions and
	// SetAppHTTP store it.
	ServeWithoutQuorum bool
	// MaxBody is the maximum size of a streamed request body in bytes. Only SetAppHTTP stores it.
	MaxBody uint64
	// Compression, if true, lets the clients of SDK backends use permessage-deflate. Only the command SetAppHTTP stores it.
	Compression bool
}

// Secret holds the public values derived from an app secret: its hash, and the public key for its tokens.
type Secret struct {
	Hash [32]byte // SHA-256 of the secret
	Key  [32]byte // public key from wire.TokenKeyOf, or zero if unknown
}

// SecretOf derives the hash and the public key of an app secret.
func SecretOf(secret string) Secret {
	public := wire.TokenKeyOf(secret).Public().(ed25519.PublicKey)
	return Secret{Hash: wire.AppIDOf(secret), Key: [32]byte(public)}
}

// App describes a tenant: its secrets, settings and store, and its numbers of rooms, reminders and live backends. Secrets and
// Settings.PinnedLogin alias the table's memory and must not be modified.
type App struct {
	ID        wire.AppID
	Listed    bool     // an operator created or configured the app with SetApp
	Version   uint64   // index of the entry that last changed the app's secrets or settings
	Secrets   []Secret // an unlisted app has a single secret, which hashes to the app ID
	Settings  AppSettings
	MaxRooms  int // Settings.MaxRooms or the default
	Rooms     int
	Reminders int
	Live      int // number of live backends
	// Store identifies the app's store: that of its first backend that had a store and took a room, unless AdoptStore has changed it. It is
	// 0 before then.
	Store wire.StoreID
	// StoreGeneration is the highest generation that a backend has reported for Store. A copy with a lower one is outdated.
	StoreGeneration uint32
}

// HasSecret reports in constant time whether the app has a secret with the given SHA-256 hash.
func (a *App) HasSecret(hash [32]byte) bool {
	found := 0
	for i := range a.Secrets {
		found |= subtle.ConstantTimeCompare(a.Secrets[i].Hash[:], hash[:])
	}
	return found == 1
}

// Room is a Row together with its app and room ID.
type Room struct {
	App  wire.AppID
	Room wire.RoomID
	Row
}

// ChangeKind is the type of a Change. It determines which of the fields App, Room and Backend are set.
type ChangeKind uint8

// Table.Changes reports these kinds of change.
const (
	RowChanged ChangeKind = iota + 1 // a row was created, moved or confirmed, or its taint was cleared
	RowRemoved
	BackendChanged  // a backend registered, reattached, or changed its drain state or the app's store
	BackendLeft     // a backend has ended, so its rooms can move
	AppChanged      // SetApp created or updated an app
	AppRemoved      // an app was deleted by an operator, or dropped as unused
	NodesChanged    // a lease opened or ended, or a node was bound, unbound or revoked
	KeysChanged     // a token key was added, retired or removed
	UserBanned      // PutBan banned a user of the app
	ReminderChanged // a room's reminder was held, set or removed
	RoomCreated     // a create has committed its firm row, whose backend is yet to get the room
)

// Change says which app, room or backend the log entry at Index has changed, and in what way. Table.Changes lists the recent ones.
type Change struct {
	Index   uint64
	App     wire.AppID
	Room    wire.RoomID
	Backend wire.BackendID
	Gen     wire.Gen // of Backend, with RoomCreated
	Kind    ChangeKind
}

// These constants limit the size of an entry and of its fields in bytes, and the numbers of secrets, keys, rooms, records and locks. Apply
// rejects a whole entry if one of its fields is too long.
const (
	MaxEntry        = 256 << 10 // maximum size of a log entry, in bytes
	MaxBackendName  = 256
	MaxRegion       = 64
	MaxNodeID       = 128
	MaxAddr         = 255
	MaxName         = 128
	MaxKeyID        = 128
	MaxLogin        = 16 << 10
	MaxSecrets      = 16 // per app
	MaxKeys         = 4096
	DefaultMaxRooms = 1_000_000

	MaxRecordName  = 255
	MaxRecord      = 16 << 10 // maximum size of one record's data, in bytes
	MaxRecords     = 1024
	MaxRecordBytes = 4 << 20 // maximum total size of all record names and data
	MaxLocks       = 1024

	maxRooms = 1 << 40
)

package api

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// Errors of [Rooms.Create] that have an answer of their own.
var (
	ErrNoBackend    = errors.New("no backend of the app is connected")
	ErrTooManyRooms = errors.New("the app has reached its limit of rooms")
	ErrBusy         = errors.New("the node is overloaded or stopping")
	ErrTooBig       = errors.New("the data of the room is above the message limit of the app's backends")
)

// Tokens makes and checks tokens; *auth.Tokens is one.
type Tokens interface {
	Mint(app string, id auth.Identity) (string, error)
	Verify(token []byte) (auth.Verified, error)
}

// Providers checks logins; *auth.Providers is one.
type Providers interface {
	Login(ctx context.Context, r auth.LoginRequest) (auth.Identity, error)
	Anonymous(id, separator string) (auth.Identity, bool)
}

// Logins remembers the profiles of users; *logins.Store is one. Calls are cheap.
type Logins interface {
	Put(app string, id auth.Identity) bool // false: not remembered, the queue is full
	Get(app, id string) (auth.Identity, bool)
	Find(id string) (auth.Identity, bool) // only if exactly one app knows the id
}

// Apps has the settings of apps. Calls are cheap and do not block.
type Apps interface {
	// Allowed reports whether the app may be used: always with --apps open.
	Allowed(app wire.AppID) bool
	// Login is the app's login configuration: pinned, or the union over its
	// live backends, or that of the last one. Zero: none is known.
	Login(app wire.AppID) auth.LoginConfig
	// MaxMessage is the largest create body in bytes.
	MaxMessage(app wire.AppID) int
	// HasSecret reports whether the secret is one of the app's.
	HasSecret(app wire.AppID, secret wire.Secret) bool
}

// Lobby is a room as a list of lobbies shows it.
type Lobby struct {
	Room                          wire.RoomID
	Visibility, Region, CreatedBy string
	CreatedAt                     time.Time
	InitialConfig                 json.RawMessage `json:",omitempty"` // kept for public lobbies, up to MaxLobbyConfig bytes
}

// MaxLobbyConfig is the size of the largest initialConfig in the list of lobbies, in bytes.
const MaxLobbyConfig = 4 << 10

// CreateRequest asks for a new room. Data is valid during the call only.
type CreateRequest struct {
	App            wire.AppID
	User           string
	Data           []byte
	Region         string // "" where the client named none
	Lobby          *Lobby // nil for a plain create; Room is not set yet
	IdempotencyKey string // already handled; for information
}

// Rooms creates and lists rooms.
type Rooms interface {
	// Create returns when the room exists. Errors: ErrNoBackend,
	// ErrTooManyRooms, ErrTooBig, ErrBusy, or any other (answered with 500).
	Create(ctx context.Context, r CreateRequest) (wire.RoomID, error)
	// Lobbies returns at most limit public lobbies of the app, newest first; a
	// region of "" means all.
	Lobbies(app wire.AppID, region string, limit int) []Lobby
	// Status reports whether clients may connect: false only while the room is
	// known but not accepted by a backend yet. An unknown room is true, since
	// connecting places it.
	Status(app wire.AppID, room wire.RoomID) (active bool)
}

// Region is a region, and the URL of one of its nodes; "" is this node.
type Region struct{ Name, URL string }

// Deps is what the API needs. All but Memory and WebTransport are required.
type Deps struct {
	Tokens    Tokens
	Providers Providers
	Logins    Logins
	Apps      Apps
	Rooms     Rooms
	Keys      func() map[string]ed25519.PublicKey // public keys by kid, for JWKS
	Ready     func() error                        // nil: ready
	Regions   func() []Region                     // with a node that accepts clients
	Clock     func() time.Time                    // with a monotonic reading
	Log       *slog.Logger
	Memory    *pipe.Budget // limits the memory of request bodies; nil: no limit

	// WebTransport returns the hash of the certificate that browsers cannot check otherwise, or "". nil: the node has no WebTransport.
	WebTransport func() (certificateHash string, err error)
}

func (d *Deps) complete() error {
	for _, missing := range [...]struct {
		name string
		is   bool
	}{
		{"tokens", d.Tokens == nil},
		{"providers", d.Providers == nil},
		{"logins", d.Logins == nil},
		{"apps", d.Apps == nil},
		{"rooms", d.Rooms == nil},
		{"keys", d.Keys == nil},
		{"ready", d.Ready == nil},
		{"regions", d.Regions == nil},
		{"clock", d.Clock == nil},
		{"log", d.Log == nil},
	} {
		if missing.is {
			return errors.New("api: " + missing.name + " is required")
		}
	}
	return nil
}

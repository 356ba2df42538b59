package room

import "sync/atomic"

// versionWish is the backend version that a client has named.
type versionWish struct {
	text string
	// inQuery is client.JoinRequest.VersionInQuery.
	inQuery bool
	// ignored is set once the client has reached a backend without a requirement. It then gets none if its app begins to use versions.
	ignored atomic.Bool
}

// requiredVersion returns the version that the client's backend must have, or "" for any. It does not require the room's lock.
func (c *caller) requiredVersion() string {
	wish, r := &c.version, c.room
	if wish.ignored.Load() || wish.inQuery && !r.env.VersionUse.Applies(r.App, r.ID) {
		return ""
	}
	return wish.text
}

// settleVersion is called when the client reaches a backend.
func (c *caller) settleVersion() {
	if c.requiredVersion() == "" {
		c.version.ignored.Store(true)
		return
	}
	c.room.recordRequiredVersion()
}

package store

import (
	"slices"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file stores each Post.Region as an extra entry of State.Failed. The entries match no message, so an SDK of version 0.6.0 opens
// the room and ignores them.

// postRegionClient is the client ID of such an entry. Its Seq is 0, and its User is the post's counter, a space and the region.
var postRegionClient = wire.ClientID([]byte("region of a post"))

func isPostRegion(m Message) bool { return m.Client == postRegionClient && m.Seq == 0 }

func (o *Outbox) regionEntries() (entries []Message) {
	for _, p := range o.Posts {
		if p.Region != "" {
			entries = append(entries, Message{Client: postRegionClient, User: strconv.FormatUint(p.Number.Counter, 10) + " " + p.Region})
		}
	}
	return entries
}

// cutPostRegions moves the regions from a decoded State.Failed to their posts. An older SDK copies the entries into its own commits, so
// some may belong to posts that were already sent.
func (s *State) cutPostRegions() {
	if !slices.ContainsFunc(s.Failed, isPostRegion) {
		return
	}

	var failed []Message
	regions := map[string]string{}
	for _, m := range s.Failed {
		if !isPostRegion(m) {
			failed = append(failed, m)
		} else if counter, region, _ := strings.Cut(m.User, " "); len(region) <= wire.MaxRegion {
			regions[counter] = region
		}
	}

	s.Failed = failed
	for i := range s.Outbox.Posts {
		p := &s.Outbox.Posts[i]
		p.Region = regions[strconv.FormatUint(p.Number.Counter, 10)]
	}
}

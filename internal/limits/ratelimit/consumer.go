package ratelimit

import (
	"hash/maphash"
	"net/netip"
)

// Kind is a kind of party against which the use of a resource counts, such as an app, a room, a user or an address.
type Kind uint8

// The kinds of parties against which a resource counts are, from widest to narrowest: strangers, app, room, user, subnet, address.
const (
	Strangers Kind = iota // all unlisted apps, and all connections of no app: anyone can make up more of those
	App
	Room
	User
	Subnet  // an IPv6 /48
	Address // an IPv4 address or an IPv6 /64
	kinds
)

// Consumer names the parties against which the use of a resource counts, such as its app, room, user and address. It has at most one of
// each [Kind]. The zero value names none.
type Consumer [kinds]party

// party is the hash of a party's name, or 0 for none.
type party uint32

// seed is the seed for hashing the names of parties. It is random, so that nobody can choose a name that counts against another party.
var seed = maphash.MakeSeed()

// partyOf returns the nonzero hash that identifies an app, room, user or address, from its kind and the hash of its name. scope is the
// app of a room or user, so that equal names in different apps get different hashes.
func partyOf(kind Kind, scope party, nameHash uint64) party {
	return max(1, party(maphash.Comparable(seed, [2]uint64{uint64(kind)<<32 | uint64(scope), nameHash})))
}

// Stranger is the Consumer of a connection whose app is unknown. It names only the party Strangers, which unlisted apps share too.
var Stranger = Consumer{Strangers: partyOf(Strangers, 0, 0)}

// AppConsumer returns the Consumer that names an app. Unless the app is listed, which means that an operator has created it, the Consumer
// also names the party Strangers, which all unlisted apps share.
func AppConsumer(app [32]byte, listed bool) (h Consumer) {
	if !listed {
		h = Stranger
	}
	h[App] = partyOf(App, 0, maphash.Comparable(seed, app))
	return h
}

// InRoom returns a copy of the Consumer that also names the given room of its app.
func (h Consumer) InRoom(room uint64) Consumer {
	h[Room] = partyOf(Room, h[App], room)
	return h
}

// AsUser returns a copy of the Consumer that also names the given user of its app. An empty user changes nothing.
func (h Consumer) AsUser(user string) Consumer {
	if user != "" {
		h[User] = partyOf(User, h[App], maphash.String(seed, user))
	}
	return h
}

// From returns a copy of the Consumer that also names the address, and its subnet for IPv6. The zero Addr changes nothing.
func (h Consumer) From(addr netip.Addr) Consumer {
	if addr.IsValid() {
		h[Address] = partyOf(Address, 0, hashPrefix(Host(addr)))
	}
	if subnet, ok := subnetOf(addr); ok {
		h[Subnet] = partyOf(Subnet, 0, hashPrefix(subnet))
	}
	return h
}

func hashPrefix(p netip.Prefix) uint64 { return maphash.Comparable(seed, p.Addr().As16()) }

// Has reports whether h names a party of a kind.
func (h Consumer) Has(kind Kind) bool { return h[kind] != 0 }

// Within returns h without its party of the given kind and all wider ones. Within(Room) leaves the user, the subnet and the address.
func (h Consumer) Within(kind Kind) Consumer {
	clear(h[:kind+1])
	return h
}

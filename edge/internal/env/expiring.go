package env

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// Expiring is a bounded map with a time to live for each entry. It is safe for concurrent use.
type Expiring[K comparable, V any] struct {
	// Limit is the maximum number of entries. A full map ignores new keys.
	Limit int
	// OnRemove, if set, is called for each entry that leaves the map. It must not call the map's methods.
	OnRemove func(K, V)

	env   *Env
	appOf func(K) wire.AppID // nil unless apps share the map

	mu      sync.Mutex
	entries map[K]entry[V]              // at most Limit, including expired ones; nil before the first
	perApp  ratelimit.Quota[wire.AppID] // counts the entries of each app, if apps share the map
}

// ShareBy limits the entries of each app to a [ratelimit.Share] of the map. appOf returns a key's app. Call it before the map is used.
func (e *Expiring[K, V]) ShareBy(env *Env, appOf func(K) wire.AppID) {
	e.env = env
	e.appOf = appOf
}

type entry[V any] struct {
	value   V
	expires time.Time
}

// Add stores v under k until ttl elapses. It stores nothing and returns false if k has an unexpired entry, the map is full, or k's app
// has used up its share. Expired entries count against both limits until they are removed.
func (e *Expiring[K, V]) Add(k K, v V, ttl time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	if now.Before(e.entries[k].expires) || len(e.entries) >= e.Limit {
		return false
	}

	if e.entries == nil {
		e.entries = make(map[K]entry[V])
	}
	e.removeLocked(k)

	if e.appOf != nil {
		id := e.appOf(k)
		if !(ratelimit.Share{Capacity: e.Limit, Used: len(e.entries), OfApp: e.perApp.Used(id), Listed: e.env.Table.IsListed(id)}).HasRoom() {
			return false
		}
		e.perApp.Acquire(id, 0)
	}

	e.entries[k] = entry[V]{v, now.Add(ttl)}
	return true
}

// Get returns the value stored under k. It returns false if the entry is missing or has expired.
func (e *Expiring[K, V]) Get(k K) (v V, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if found, ok := e.entries[k]; ok && time.Now().Before(found.expires) {
		return found.value, true
	}
	return v, false
}

// Keys returns the keys of the entries, including expired ones that Sweep has yet to free.
func (e *Expiring[K, V]) Keys() []K {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Keys(e.entries))
}

// Take removes k and returns its value, or the zero value if k is absent. Unlike Get, it ignores the entry's expiry time.
func (e *Expiring[K, V]) Take(k K) V {
	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.removeLocked(k)
	return e.entries[k].value
}

// TakeAll empties the map, and returns its unexpired entries.
func (e *Expiring[K, V]) TakeAll() map[K]V {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := make(map[K]V)
	now := time.Now()
	for k, x := range e.entries {
		if now.Before(x.expires) {
			all[k] = x.value
		}
		e.removeLocked(k)
	}
	return all
}

// Sweep frees the expired entries.
func (e *Expiring[K, V]) Sweep() {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	for k, x := range e.entries {
		if !now.Before(x.expires) {
			e.removeLocked(k)
		}
	}
}

func (e *Expiring[K, V]) removeLocked(k K) {
	x, ok := e.entries[k]
	if ok && e.OnRemove != nil {
		e.OnRemove(k, x.value)
	}
	if ok && e.appOf != nil {
		e.perApp.Release(e.appOf(k))
	}
	delete(e.entries, k)
}

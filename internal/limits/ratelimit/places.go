package ratelimit

import "sync"

// Places is a [Quota] that no single room, user or address can exhaust. It is for resources that cannot be evicted, such as an app's
// sessions. The zero value is ready to use.
//
// The last tenth of a key's places is spare. A consumer gets a spare place only while more are free than its parties, such as its user
// and its address, already have of the spare ones.
type Places[K comparable] struct {
	mu    sync.Mutex
	all   Quota[K]
	spare Tally
}

// SpareOf returns a tenth of limit, which is the number of places that are spare: kept for consumers that have few of them.
func SpareOf(limit int) int { return limit / 10 }

// Place is one unit of a resource that [Places.Acquire] has granted. A spare place also holds the consumer against whom it counts. The zero
// value stands for a refusal.
type Place struct {
	consumer *Consumer // of a spare place, or else ordinary
}

// ordinary is the placeholder consumer of every Place that is not spare. Such a place counts against no party, so it needs no real one.
var ordinary = new(Consumer)

// Taken reports whether Acquire has granted this place, and not refused it.
func (p Place) Taken() bool { return p.consumer != nil }

// Acquire tries to give the consumer h one of key's places, and returns the zero Place if it cannot. limit is the number of key's places,
// and 0 means unlimited. Once only the spare tenth is left, h gets a place only if more are free than its parties have of the spare ones.
// h must not name a party to which all of key's consumers belong; see [Consumer.Within].
func (p *Places[K]) Acquire(key K, limit int, h Consumer) Place {
	if p.all.Acquire(key, limit-SpareOf(limit)) {
		return Place{ordinary}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.spare.TakeSpare(h, limit-p.all.Used(key)) {
		return Place{}
	}
	if !p.all.Acquire(key, limit) { // others have taken ordinary places meanwhile
		p.spare.Add(h, -1)
		return Place{}
	}
	return Place{new(h)}
}

// Release gives back one of key's places, and takes a spare one off its consumer's count. It ignores the zero Place.
func (p *Places[K]) Release(key K, place Place) {
	if !place.Taken() {
		return
	}
	p.all.Release(key)
	if place.consumer != ordinary {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.spare.Add(*place.consumer, -1)
	}
}

// Used returns the number of key's places that are taken.
func (p *Places[K]) Used(key K) int { return p.all.Used(key) }

// Len returns the number of keys with a place that is taken.
func (p *Places[K]) Len() int { return p.all.Len() }

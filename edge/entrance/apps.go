package entrance

import (
	"fmt"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// AppLimits counts sessions and requests against the limits of their apps. Its settings never change, and it is safe for concurrent use.
type AppLimits struct {
	PerApp   int                   // the maximum sessions and requests of each app; zero means unlimited
	Unlisted int                   // the maximum for all unlisted apps together; zero means unlimited
	IsListed func(wire.AppID) bool // whether an operator has created the app; if nil, all apps count as listed

	perApp   ratelimit.Places[wire.AppID] // has only the apps with a session or a request
	unlisted ratelimit.Places[struct{}]   // whatever is counted here is also counted in perApp
}

// AppPlaces records what AppLimits.Acquire has counted for one session or request, so that Release can undo it. The zero value is empty.
type AppPlaces struct{ ofApp, ofUnlisted ratelimit.Place }

// ConsumerOf returns the consumer that a session or a request counts against in all shared budgets, which consists of its app, room, user
// and address.
func (l *AppLimits) ConsumerOf(q *JoinRequest) ratelimit.Consumer {
	isListed := l.IsListed == nil || l.IsListed(q.App)
	return ratelimit.AppConsumer(q.App, isListed).InRoom(uint64(q.Room)).AsUser(CallerKey(q.User, q.Server)).From(q.Addr)
}

// CallerKey identifies a caller in per-user limits and caches, where an app's server must not share an entry with a player of the same ID.
func CallerKey(user string, isServer bool) string {
	if isServer {
		return "\xff" + user // a token's user ID is valid UTF-8
	}
	return user
}

// Acquire counts a session or a request against its app's limit and, for an app that no operator has created, against the joint limit of
// all such apps. It returns the places that Release needs. If either limit is reached, it counts nothing and returns the refusal's text.
func (l *AppLimits) Acquire(app wire.AppID, consumer ratelimit.Consumer) (places AppPlaces, refusal string) {
	places.ofApp = l.perApp.Acquire(app, l.PerApp, consumer.Within(ratelimit.App))
	if !places.ofApp.Taken() {
		return AppPlaces{}, l.ReasonFull()
	}
	if !consumer.Has(ratelimit.Strangers) {
		return places, ""
	}
	places.ofUnlisted = l.unlisted.Acquire(struct{}{}, l.Unlisted, consumer.Within(ratelimit.Strangers))
	if !places.ofUnlisted.Taken() {
		l.Release(app, places)
		return AppPlaces{}, fmt.Sprintf("Too many connections of unlisted apps; the limit is %d; see 'trunkline apps create'", l.Unlisted)
	}
	return places, ""
}

// Release stops counting the session or request for which Acquire has returned places.
func (l *AppLimits) Release(app wire.AppID, places AppPlaces) {
	l.unlisted.Release(struct{}{}, places.ofUnlisted)
	l.perApp.Release(app, places.ofApp)
}

// IsFull reports whether the app has reached PerApp, so that no further client can be admitted.
func (l *AppLimits) IsFull(app wire.AppID) bool {
	return l.PerApp > 0 && l.perApp.Used(app) >= l.PerApp
}

// ReasonFull returns the reason for refusing a client whose app has reached PerApp.
func (l *AppLimits) ReasonFull() string {
	return fmt.Sprintf("Too many connections for this app; the limit is %d (--limit-conns-per-app)", l.PerApp)
}

// Len returns the number of apps that have a session or a request.
func (l *AppLimits) Len() int { return l.perApp.Len() }

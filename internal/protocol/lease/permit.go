package lease

import "time"

// A Permit is a node's right to pass the frames of one app. It ends with the node's lease, unless the app has waived that
// protection. A waiver covers only a lease that has expired by itself: after [Deadline.End], the node knows that its rooms may move.
//
// The zero value never expires. A Permit is safe for concurrent use.
type Permit struct {
	Node *Deadline
	// Waived, if set, reports whether the app serves without a lease. A Permit calls it only while the lease is too short.
	Waived func() bool
}

// Exempt reports whether the node may pass the app's frames even without a lease: the app has waived that protection, and the node's
// lease was not ended with [Deadline.End].
func (p Permit) Exempt() bool {
	return p.Waived != nil && p.Node != nil && p.Node.until.Load() != nil && p.Waived()
}

// Held reports whether the node may pass the app's frames now, because its lease is valid or the app is exempt from it.
func (p Permit) Held() bool { return p.Node.Held() || p.Exempt() }

// Expired returns nil while the permit is valid. Otherwise it returns a channel that is closed when the caller should check again.
func (p Permit) Expired() <-chan struct{} {
	if p.Held() {
		return nil
	}
	return p.Node.Expired()
}

// Wait returns true at once if the permit is valid. Otherwise it blocks until the node's lease is valid again, and does not notice a new
// waiver. It returns false if done is closed first.
func (p Permit) Wait(done <-chan struct{}) bool { return p.Held() || p.Node.Wait(done) }

// Grant returns the duration of a lease for a backend of the app: longest, or the rest of the node's lease if that is shorter. An exempt
// app always gets longest.
func (p Permit) Grant(longest time.Duration) time.Duration {
	granted := p.Node.Grant(longest)
	if granted < longest && p.Exempt() {
		return longest
	}
	return granted
}

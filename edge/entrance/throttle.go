package entrance

import "time"

// Rates are the limits of one client's input, in messages and in bytes per second. Zero means unlimited.
type Rates struct{ Messages, Bytes int }

// Throttle limits a client's input with two token buckets, for messages and for bytes. Each bucket takes one second's worth
// of tokens. To save memory, a bucket is stored as the time at which its balance is zero. A time in the future means that
// the client has exceeded its rate. The zero value has full buckets. One goroutine at a time may use it.
type Throttle struct {
	Frames         int   // frames read since the last call to Charge, including control frames
	messages, size int64 // the two buckets, in Unix nanoseconds
}

// Charge takes tokens for the given bytes and for the frames counted in t.Frames, which it resets. It returns how long the reader must
// pause, which is not positive if the client is within both rates.
func (t *Throttle) Charge(rates Rates, now time.Time, bytes int) time.Duration {
	forMessages := takeTokens(&t.messages, now.UnixNano(), t.Frames, rates.Messages)
	forBytes := takeTokens(&t.size, now.UnixNano(), bytes, rates.Bytes)
	t.Frames = 0
	return max(forMessages, forBytes)
}

func takeTokens(empty *int64, now int64, n, perSecond int) time.Duration {
	if perSecond == 0 {
		return 0
	}
	*empty = max(*empty, now-int64(time.Second)) + int64(float64(n)/float64(perSecond)*float64(time.Second))
	return time.Duration(*empty - now)
}

// AllowDatagram reports whether neither of the client's buckets is overdrawn. If so, it takes the tokens for one message and for the given
// bytes, even if that overdraws a bucket. A refused datagram costs nothing.
func (t *Throttle) AllowDatagram(rates Rates, now time.Time, bytes int) bool {
	if max(t.messages, t.size) > now.UnixNano() {
		return false
	}
	t.Frames = 1
	t.Charge(rates, now, bytes)
	return true
}

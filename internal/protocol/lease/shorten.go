package lease

import "time"

// Shorten makes the lease end no later than a renewal with these arguments would.
func (d *Deadline) Shorten(sent time.Time, granted time.Duration) {
	until := sent.Add(granted)
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.until.Load(); old != nil && until.Before(*old) {
		d.until.CompareAndSwap(old, &until) // End takes no lock, and must win
	}
}

package lease

import "time"

// Shorten moves the end of the lease to sent plus granted, if that is earlier. It never extends the lease.
func (d *Deadline) Shorten(sent time.Time, granted time.Duration) {
	until := sent.Add(granted)
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.until.Load(); old != nil && until.Before(*old) {
		d.until.CompareAndSwap(old, &until) // End takes no lock, and must win
	}
}

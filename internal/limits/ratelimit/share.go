package ratelimit

// Share has the figures that decide whether one app may add an entry to a table that all apps share.
//
// Anyone can make up unlisted apps, so they may add entries only while the table is less than half full. The last tenth of the capacity
// that is open to an app is reserved for apps with few entries: fewer than a thousandth of the table, or none.
type Share struct {
	Capacity int  // maximum number of entries in the table
	Used     int  // entries of all apps
	OfApp    int  // entries of this app
	Listed   bool // an operator has created the app
}

// HasRoom reports whether the app may add an entry to the shared table. A listed app may fill the whole capacity, and an unlisted one half
// of it, but the last tenth of either is only for an app with few entries.
func (s Share) HasRoom() bool {
	open := s.Capacity
	if !s.Listed {
		open /= 2
	}
	return s.Used < open-open/10 || s.Used < open && s.OfApp < max(1, s.Capacity/1000)
}

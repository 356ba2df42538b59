package placement

// MayChangeLogin reports whether the change can affect what [Table.Login] returns for its app.
func (c Change) MayChangeLogin() bool {
	switch c.Kind {
	case AppChanged, AppRemoved, BackendChanged, BackendLeft:
		return true
	}
	return false
}

package sdk

// save calls Handlers.Save, if set.
func (r *Room) save() error {
	if r.b.handlers.Save == nil {
		return nil
	}
	return r.callHandler("Save", func() error {
		_, err := r.b.handlers.Save(r)
		return err
	})
}

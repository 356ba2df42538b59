package dev

// AdoptsAnyStore always reports true on a dev node, so that a developer can delete the stored rooms, and go on with an empty store.
func (*Node) AdoptsAnyStore() bool { return true }

package dev

// AdoptsAnyStore lets a developer delete the stored rooms, and go on with an empty store.
func (*Node) AdoptsAnyStore() bool { return true }

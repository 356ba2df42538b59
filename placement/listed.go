package placement

import (
	"bytes"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// appsBy maps a key, which is a name or a secret's hash, to the listed apps that have it. The table does not enforce that a key is unique,
// so a key has a list of apps, sorted by ID.
type appsBy[K comparable] map[K][]wire.AppID

func (m appsBy[K]) add(key K, app wire.AppID) {
	i, _ := slices.BinarySearchFunc(m[key], app, func(a, b wire.AppID) int { return bytes.Compare(a[:], b[:]) })
	m[key] = slices.Insert(m[key], i, app)
}

func (m appsBy[K]) remove(key K, app wire.AppID) {
	m[key] = slices.DeleteFunc(m[key], func(a wire.AppID) bool { return a == app })
	if len(m[key]) == 0 {
		delete(m, key)
	}
}

// listedApps indexes the listed apps by name and by the hashes of their secrets. Remove an app from the index before its name or its secret
// hashes change, and add it afterwards.
type listedApps struct {
	byName   appsBy[string]
	bySecret appsBy[[32]byte]
}

func newListedApps() listedApps { return listedApps{appsBy[string]{}, appsBy[[32]byte]{}} }

func (l listedApps) add(e *appEntry) {
	if !e.listed || e.deleting {
		return
	}
	e.indexed.Store(true)
	if e.settings.Name != "" {
		l.byName.add(e.settings.Name, e.id)
	}
	for i := range e.secrets {
		l.bySecret.add(e.secrets[i].Hash, e.id)
	}
}

func (l listedApps) remove(e *appEntry) {
	l.byName.remove(e.settings.Name, e.id)
	for i := range e.secrets {
		l.bySecret.remove(e.secrets[i].Hash, e.id)
	}
}

// IsListed reports whether an operator has created the app. Callers use it to choose the app's share of a resource. It is lock-free, so
// the table's observer may call it.
func (t *Table) IsListed(app wire.AppID) bool {
	e := t.state.Load().appIndex.find(app)
	return e != nil && e.indexed.Load()
}

// AppBySecret returns the listed app that has a secret with the given SHA-256 hash. The call's timing can reveal only something about
// hashes, which does not help to guess a secret.
func (t *Table) AppBySecret(hash [32]byte) (app wire.AppID, ok bool) {
	c, done := t.readLock()
	defer done()
	if apps := c.listed.bySecret[hash]; len(apps) > 0 {
		return apps[0], true
	}
	return app, false
}

// AppsNamed returns the apps that have the given display name. Only concurrent changes can give a name to several apps.
func (t *Table) AppsNamed(name string) []wire.AppID {
	c, done := t.readLock()
	defer done()
	return slices.Clone(c.listed.byName[name])
}

package placement

import (
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// FillKeyLevel is the feature level that adds FillKey.
const FillKeyLevel = 3

// FillKey stores the public key of a secret that the table knows only by its hash. The outcome is Stale unless
// App.LacksKey reports true for the secret.
type FillKey struct {
	App    wire.AppID
	Secret Secret
}

func (*FillKey) Kind() Kind { return KindFillKey }

func (*FillKey) NeedsLevel() uint16 { return FillKeyLevel }

func (f *FillKey) append(dst []byte) []byte {
	return append(append(append(dst, f.App[:]...), f.Secret.Hash[:]...), f.Secret.Key[:]...)
}

func (f *FillKey) decode(r *reader) { f.App, f.Secret = r.app(), Secret{Hash: r.hash(), Key: r.hash()} }

func (f *FillKey) apply(c *tableState, index uint64) Result {
	if c.level < FillKeyLevel {
		return Result{Outcome: Refused}
	}
	e := c.appIndex.find(f.App)
	if e == nil {
		return Result{Outcome: NoApp}
	}
	i := slices.Index(e.secrets, Secret{Hash: f.Secret.Hash})
	if i < 0 {
		return Result{Outcome: Stale}
	}
	e.secrets = slices.Clone(e.secrets) // readers and snapshots share the slice
	e.secrets[i] = f.Secret
	if e.listed {
		e.version = index // a concurrent SetApp would otherwise drop the key
	}
	c.recordChange(Change{Kind: AppChanged, App: f.App})
	return Result{Outcome: Done}
}

// LacksKey reports whether the app has a secret with the given hash, but not the secret's public key.
func (a *App) LacksKey(hash [32]byte) bool { return slices.Contains(a.Secrets, Secret{Hash: hash}) }

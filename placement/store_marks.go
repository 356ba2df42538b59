package placement

import "github.com/trunkline-edge/trunkline/wire"

// StoreMarksLevel is the feature level from which the table has the generation of each app's store, and the faults of backends' stores.
const StoreMarksLevel = 8

// RegisterUnchecked is a RegisterStored command for a backend that gets no room until a ReportStore clears it. A backend that reattaches
// keeps its state.
type RegisterUnchecked struct{ RegisterStored }

func (*RegisterUnchecked) Kind() Kind { return KindRegisterUnchecked }

func (*RegisterUnchecked) NeedsLevel() uint16 { return StoreMarksLevel }

func (g *RegisterUnchecked) apply(c *tableState, index uint64) Result {
	if c.level < StoreMarksLevel || g.Store == 0 {
		return Result{Outcome: Refused}
	}
	result := g.RegisterAttempt.apply(c, index)
	if result.Outcome == Done && !result.Known {
		slot := c.byID[result.Backend]
		backend := *c.backends.get(slot)
		backend.Store = g.Store
		backend.StoreFault = wire.StoreUnchecked
		c.backends.set(slot, &backend)
	}
	return result
}

// ReportStore is the command that records what a backend has found in its store. If that is the app's store, its generation rises to at
// least Generation. The outcome is NoBackend if the backend is gone.
type ReportStore struct {
	Backend    wire.BackendID
	Fault      wire.StoreFault
	Generation uint32
}

func (*ReportStore) Kind() Kind { return KindReportStore }

func (*ReportStore) NeedsLevel() uint16 { return StoreMarksLevel }

func (r *ReportStore) layout(c *codec) { c.backend(&r.Backend).storeFault(&r.Fault).u32(&r.Generation) }

func (c *codec) storeFault(f *wire.StoreFault) *codec {
	return c.u8((*uint8)(f), uint8(wire.StoreOutdated))
}

func (r *ReportStore) apply(c *tableState, _ uint64) Result {
	slot, live := c.liveSlot(r.Backend)
	switch {
	case c.level < StoreMarksLevel:
		return Result{Outcome: Refused}
	case !live:
		return Result{Outcome: NoBackend}
	}

	backend := *c.backends.get(slot)
	if e := c.appIndex.find(backend.App); r.isOfAppStore(backend, e.store) {
		e.storeGeneration = max(e.storeGeneration, r.Generation)
	}
	if backend.StoreFault != r.Fault {
		backend.StoreFault = r.Fault
		c.backends.set(slot, &backend)
		c.recordChange(Change{Kind: BackendChanged, App: backend.App, Backend: r.Backend})
	}
	return Result{Outcome: Done}
}

func (r *ReportStore) isOfAppStore(b Backend, store wire.StoreID) bool {
	return r.Fault == wire.StoreSound && store != 0 && b.Store == store
}

// IsNews reports whether a report is allowed, and would change the table.
func (t *Table) IsNews(r *ReportStore) bool {
	backend, exists := t.Backend(r.Backend)
	if !exists || r.Fault == wire.StoreUnchecked || t.Level() < StoreMarksLevel {
		return false
	}
	app, _ := t.App(backend.App)
	return backend.StoreFault != r.Fault || r.isOfAppStore(backend, app.Store) && r.Generation > app.StoreGeneration
}

// LacksStore reports whether the backend gets no room because of its store, given its app's.
func (b Backend) LacksStore(appStore wire.StoreID) bool {
	return b.StoreFault != wire.StoreSound || appStore != 0 && b.Store != appStore
}

// StoreTerms returns the terms for an app's backends, without the flags and the cluster ID, which the node adds.
func (t *Table) StoreTerms(app wire.AppID) wire.StoreTerms {
	c, done := t.readLock()
	defer done()

	terms := wire.StoreTerms{Incarnation: c.cluster.Incarnation, ClusterGeneration: c.cluster.Generation, Horizon: wire.BackendID(c.index)}
	e := c.appIndex.find(app)
	if e == nil {
		return terms
	}

	terms.Store, terms.Generation = e.store, e.storeGeneration
	for _, slot := range e.live {
		id := c.backends.get(slot).ID
		if len(terms.Live) == wire.MaxLiveBackends {
			terms.Horizon = id - 1
			break
		}
		terms.Live = append(terms.Live, id)
	}
	return terms
}

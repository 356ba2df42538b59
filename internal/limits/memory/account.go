package memory

import (
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// Owner is the user of an Account's memory, such as a connection. The Budget asks it for its backlog, and tells it when it is evicted.
type Owner interface {
	// Backlog is called by the Budget to rank or evict the account, and returns the bytes of the shared messages that the owner still has to
	// send. They are not charged to its account, but its eviction may free them. It runs under the Budget's lock, so it must take no lock.
	Backlog() int64
	// Evict is called when the Budget has evicted the account, and must free all of the owner's memory. It is called at most once, in a
	// goroutine of its own.
	Evict()
}

// Account is the part of a Budget that one Owner uses. The owner contains its Account by value, and passes itself to each Charge, so that
// an idle connection needs no pointer back to itself. After Open, all methods are safe for concurrent use.
type Account struct {
	budget  *Budget      // constant after Open; if it is nil, the account counts nothing
	state   atomic.Int32 // accountUnused, accountCharged or accountClosed; it only rises
	evicted atomic.Bool  // the Budget has closed the account, and calls Owner.Evict

	// Guarded by budget.mu.
	consumer ratelimit.Consumer // against whom charged counts; ratelimit.Stranger until SetConsumer
	charged  int64              // sum of the charges; 0 once the account is closed
}

// These values of Account.state tell whether an account was never charged, has been charged, or is closed. Most accounts are never charged,
// and close without locking the Budget.
const (
	accountUnused = iota
	accountCharged
	accountClosed
)

// Open makes the account a part of b, which may be nil, and sets its consumer to ratelimit.Stranger. It must precede all other calls.
func (a *Account) Open(b *Budget) {
	a.budget = b
	a.consumer = ratelimit.Stranger
}

// Budget returns the Budget in which the account was opened, which may be nil.
func (a *Account) Budget() *Budget { return a.budget }

// Charge counts n more bytes against the Budget. A negative n releases bytes. If the charge exceeds the Budget, those that use the most are
// evicted, which may include this owner. A closed account ignores the charge, because nothing would release it.
func (a *Account) Charge(owner Owner, n int) {
	b := a.budget
	if b == nil || n == 0 {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	a.state.CompareAndSwap(accountUnused, accountCharged)
	if a.state.Load() == accountClosed {
		return
	}

	a.charged += int64(n)
	if a.charged == 0 {
		delete(b.accounts, a) // evicting it would free no memory
	} else {
		b.accounts[a] = owner
	}
	b.add(a.consumer, int64(n))
	if n > 0 {
		b.evictToFit()
	}
}

// SetConsumer sets the consumer against whom the account's memory counts, and moves its earlier charges there, if it has a Budget.
func (a *Account) SetConsumer(consumer ratelimit.Consumer) {
	b := a.budget
	if b == nil {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(a.consumer, -a.charged)
	a.consumer = consumer
	b.add(consumer, a.charged)
}

// Consumer returns the consumer against whom the account's memory counts, or the zero value without a Budget.
func (a *Account) Consumer() ratelimit.Consumer {
	if a.budget == nil {
		return ratelimit.Consumer{}
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	return a.consumer
}

// Evicted reports whether the Budget has taken the memory back. Owner.Evict may not have run yet.
func (a *Account) Evicted() bool { return a.evicted.Load() }

// Close returns the account's memory to the Budget, and makes the account ignore later charges. Further calls do nothing.
func (a *Account) Close() {
	if a.budget == nil {
		return
	}
	wasUnused := a.state.CompareAndSwap(accountUnused, accountClosed)
	if wasUnused {
		return
	}

	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	if a.state.Load() == accountCharged {
		a.remove()
	}
}

// evict closes the account, marks and counts it as evicted, and calls its owner's Evict in a new goroutine. Until that returns, the Budget
// treats the owner's backlog as about to be freed. The caller holds the Budget's lock.
func (a *Account) evict(owner Owner) {
	b := a.budget
	backlog := owner.Backlog()
	b.evictions++
	b.freeing += backlog
	a.remove()
	a.evicted.Store(true)

	go func() { // Evict takes locks that the caller may hold
		owner.Evict()
		b.mu.Lock()
		b.freeing -= backlog
		b.mu.Unlock()
	}()
}

func (a *Account) remove() {
	b := a.budget
	delete(b.accounts, a)
	b.add(a.consumer, -a.charged)
	a.charged = 0
	a.state.Store(accountClosed)
}

// Charger is the interface of anything that charges memory to an Account of its own. Connections and StandaloneAccount implement it.
type Charger interface {
	// Charge counts n more bytes against the Budget. A negative n releases bytes.
	Charge(n int)
}

// StandaloneAccount is an Account with its Owner, for memory that belongs to no single connection. It is safe for concurrent use.
type StandaloneAccount struct {
	account Account
	owner   funcOwner // the onClose of Budget.Account; never nil
}

// funcOwner adapts a function to Owner. The function runs on eviction, and the backlog is always 0.
type funcOwner func()

func (funcOwner) Backlog() int64 { return 0 }
func (f funcOwner) Evict()       { f() }

// Account opens a new StandaloneAccount in the Budget. onClose runs when the account is evicted, and in each call of its Close.
func (b *Budget) Account(onClose func()) *StandaloneAccount {
	s := &StandaloneAccount{owner: onClose}
	s.account.Open(b)
	return s
}

// Charge counts n more bytes against the Budget, or releases bytes if n is negative, like [Account.Charge].
func (s *StandaloneAccount) Charge(n int) { s.account.Charge(s.owner, n) }

// SetConsumer sets the consumer against whom the account's memory counts, like [Account.SetConsumer].
func (s *StandaloneAccount) SetConsumer(consumer ratelimit.Consumer) { s.account.SetConsumer(consumer) }

// Close implements io.Closer, and never fails. It calls onClose, and then returns the memory to the Budget.
func (s *StandaloneAccount) Close() error {
	s.owner()
	s.account.Close()
	return nil
}

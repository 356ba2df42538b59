package consensus

import "sync"

// diskLock is a mutex that may be held during a sync. Tests simulate a slow disk in virtual time, and testing/synctest never
// advances that time while a goroutine waits for a sync.Mutex. The zero value is unlocked.
type diskLock struct {
	mu       sync.Mutex
	unlocked sync.Cond
	held     bool
}

func (l *diskLock) Lock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unlocked.L == nil {
		l.unlocked.L = &l.mu
	}
	for l.held {
		l.unlocked.Wait()
	}
	l.held = true
}

func (l *diskLock) Unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = false
	l.unlocked.Signal()
}

func (l *diskLock) TryLock() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	free := !l.held
	l.held = true
	return free
}

package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/trunkline-edge/trunkline/admin"
)

const hostsManual = "https://github.com/trunkline-edge/trunkline/blob/main/docs/operations/hosts.md"

// Outage says how a command may take a host out of service.
type Outage struct {
	Force bool // stop a host even if some of its rooms cannot move
	// Confirm gets what the command would cost the game, and returns an error to cancel it.
	Confirm func(warning string) error
}

// confirm asks without the hosts' locks, so that a forgotten prompt cannot block a rollback. The caller must check the hosts again.
func (o Outage) confirm(ctx context.Context, f *fleet, warning string) error {
	return f.whileUnlocked(func() error {
		reply := make(chan error, 1)
		go func() { reply <- o.Confirm(warning) }() // a read from the terminal cannot be canceled
		select {
		case err := <-reply:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// drainArguments returns the arguments of empty_backends. They leave out the backends that are drained already, such as those of an old
// release, which a failed step must not open.
func (o Outage) drainArguments(h *host, others *fleet) ([]string, error) {
	words := []string{strconv.FormatBool(o.Force), appID}
	if len(others.hosts) == 0 {
		return words, nil
	}
	var list admin.BackendList
	err := others.hosts[0].query(&list, "backends", "--app", appID)
	for _, b := range list.Backends {
		if nodeOf(b.BackendName) == h.nodeID && b.NodeID != "" && !b.Draining {
			words = append(words, b.BackendName)
		}
	}
	return words, err
}

// hasOnlyStore reports whether the saved rooms are on h, with no copy that Patroni could promote.
func (f *fleet) hasOnlyStore(h *host) bool {
	store, found, _ := recordedStore(h) // with an invalid URL, no backend runs
	if found && store.url == nil {
		return true
	}
	isOnHost := slices.ContainsFunc(store.endpoints(), func(e endpoint) bool { return e.name == h.address.String() })
	hasCopy := f.first(func(other *host) bool { return other != h && other.database.runsPatroni }) != nil
	return isOnHost && !hasCopy
}

// switchOver makes the synchronous standby the primary, if h is the primary.
func (s inService) switchOver(ctx context.Context, h *host) error {
	primary, standby, err := s.replication()
	if err != nil || primary != h || standby == nil {
		return err
	}
	if err := s.each(func(client *host) error { return checkKnows(client, standby) }); err != nil {
		return err
	}

	s.say("Switching the database's primary from %s to %s", h, standby)
	if err := h.yieldPrimary(ctx, standby); err != nil {
		return err
	}
	return s.await(ctx, returnWait)
}

func (h *host) yieldPrimary(ctx context.Context, standby *host) error {
	// patronictl exits with 0 even if Patroni has rejected the request.
	out, err := h.run("patroni_control", "switchover", "--force", "--candidate", standby.nodeID, "game")
	if err != nil {
		return h.wrap(err)
	}
	return poll(ctx, patroniWait, func() error {
		if !standby.isPrimary() {
			return standby.wrap(fmt.Errorf("it has not become the database's primary. Patroni said:\n%s", out))
		}
		return nil
	})
}

// checkKnows fails unless a host's backends would find the database on a standby.
func checkKnows(client, standby *host) error {
	store, _, err := recordedStore(client)
	if err == nil && store.isOwn() && !store.isOn(standby) {
		err = client.wrap(errors.New("its backends do not know all copies of the database; run 'npm run deploy' first"))
	}
	return err
}

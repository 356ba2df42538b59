package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/trunkline-edge/trunkline/admin"
)

// fleet is the hosts of the file, in its order.
type fleet struct {
	file  *file
	hosts []*host
	say   progress
	// reference is the host whose releases and variables count: one that has seen the latest publication. It is nil if no host has
	// variables yet.
	reference *host
	lost      []lostHost // not in hosts
}

// access says what a command does about hosts that are busy or down.
type access int

const (
	allHosts       access = iota // waits for each host's lock
	reachableHosts               // does not wait, because a rollback that follows another one would go back one release too far
)

// lostHost is a listed host that a command has skipped.
type lostHost struct {
	*host
	err error
}

// connect opens a session to each host, inspects them, and names their nodes.
func (f *fleet) connect(ctx context.Context, a access) error {
	for _, line := range f.file.hosts {
		f.hosts = append(f.hosts, &host{hostLine: line})
	}
	if err := f.each(func(h *host) error { return h.wrap(h.resolve(ctx)) }); err != nil {
		return err
	}
	if err := f.checkAddresses(); err != nil {
		return err
	}

	var errs []error
	for _, h := range f.hosts { // one at a time, because ssh may prompt
		f.say("Connecting to %s (%s)", h, h.region)
		errs = append(errs, h.wrap(h.connect(ctx, a, f.say)))
	}
	if a != allHosts {
		errs = f.skipUnreachable(errs)
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return f.inspect()
}

// skipUnreachable takes each host's connection error, and removes the hosts that are down unless all are. It returns the other errors.
func (f *fleet) skipUnreachable(errs []error) (others []error) {
	if !slices.Contains(errs, nil) {
		return errs
	}
	var reachable []*host
	for i, h := range f.hosts {
		if errors.Is(errs[i], errDisconnected) {
			f.lost = append(f.lost, lostHost{h, errs[i]})
		} else {
			reachable, others = append(reachable, h), append(others, errs[i])
		}
	}
	f.hosts = reachable
	return others
}

// whileUnlocked lets other deploys run during work, and then inspects the hosts again.
func (f *fleet) whileUnlocked(work func() error) error {
	if err := f.each(func(h *host) error { return h.call("unlock") }); err != nil {
		return err
	}
	if err := work(); err != nil {
		return err
	}
	for _, h := range f.hosts { // in order, so that two deploys cannot deadlock
		h.status = nodeStatus{}
		if err := h.call("lock", strconv.Itoa(lockWait)); err != nil {
			return err
		}
	}
	return f.inspect()
}

func (f *fleet) inspect() error {
	if err := f.each((*host).inspect); err != nil {
		return err
	}
	f.nameNodes()
	f.chooseReference()
	return nil
}

func (f *fleet) chooseReference() {
	candidates := f.where(func(h *host) bool { return h.env != "" }).hosts
	if len(candidates) > 0 {
		f.reference = slices.MaxFunc(candidates, func(a, b *host) int { return cmp.Compare(a.serial, b.serial) })
	}
}

func (f *fleet) close() {
	for _, h := range f.hosts {
		if h.shell != nil {
			h.close()
		}
	}
}

// each runs a step on all hosts concurrently.
func (f *fleet) each(step func(*host) error) error {
	errs := make([]error, len(f.hosts))
	var steps sync.WaitGroup
	for i, h := range f.hosts {
		steps.Go(func() { errs[i] = step(h) })
	}
	steps.Wait()

	// A long error, such as a backend's log, appears once.
	seen := map[string]*host{}
	for i, err := range errs {
		if cause := errors.Unwrap(err); cause != nil && strings.Contains(cause.Error(), "\n") {
			if first := seen[cause.Error()]; first != nil {
				errs[i] = f.hosts[i].wrap(fmt.Errorf("the same error as on %s", first))
			} else {
				seen[cause.Error()] = f.hosts[i]
			}
		}
	}
	return errors.Join(errs...)
}

func (f *fleet) checkAddresses() error {
	for i, h := range f.hosts {
		for _, other := range f.hosts[:i] {
			if h.address == other.address {
				return h.wrap(fmt.Errorf("line %d has the same address, %s; list each host once", other.line, h.address))
			}
			if h.address.Is4() != other.address.Is4() {
				return h.wrap(fmt.Errorf("line %d has another IP version; use IPv4 for all hosts, or IPv6 for all", other.line))
			}
		}
	}
	return nil
}

// nameNodes gives each new node an ID such as fra-1 that no other node has.
func (f *fleet) nameNodes() {
	for _, h := range f.hosts {
		for n := 1; h.nodeID == ""; n++ {
			id := fmt.Sprintf("%s-%d", h.region, n)
			isMember := slices.ContainsFunc(f.cluster().Nodes, func(node admin.NodeStatus) bool { return node.NodeID == id })
			if !isMember && f.withNode(id) == nil {
				h.nodeID = id
			}
		}
	}
}

func (f *fleet) first(matches func(*host) bool) *host {
	if i := slices.IndexFunc(f.hosts, matches); i >= 0 {
		return f.hosts[i]
	}
	return nil
}

func (f *fleet) where(matches func(*host) bool) *fleet {
	return &fleet{f.file, slices.DeleteFunc(slices.Clone(f.hosts), func(h *host) bool { return !matches(h) }), f.say, f.reference, f.lost}
}

func (f *fleet) withNode(id string) *host {
	return f.first(func(h *host) bool { return h.nodeID == id })
}

// isListed reports whether a backend runs on one of the hosts. One that setup.sh's unit has started has no node in its name.
func (f *fleet) isListed(b admin.Backend) bool {
	return f.withNode(cmp.Or(nodeOf(b.BackendName), b.NodeID)) != nil
}

// deployed returns the hosts that can run a backend already.
func (f *fleet) deployed() *fleet {
	return f.where(func(h *host) bool { return h.isMember && h.env != "" })
}

// status returns what the first running member reported, or zero.
func (f *fleet) status() nodeStatus {
	if h := f.first(func(h *host) bool { return h.status.Cluster.Cluster != "" }); h != nil {
		return h.status
	}
	return nodeStatus{}
}

func (f *fleet) cluster() admin.ClusterStatus { return f.status().Cluster }

func (f *fleet) regions() (regions []string) {
	for _, h := range f.hosts {
		if !slices.Contains(regions, h.region) {
			regions = append(regions, h.region)
		}
	}
	return regions
}

func (f *fleet) addresses() (addresses []string) {
	for _, h := range f.hosts {
		addresses = append(addresses, h.address.String())
	}
	return addresses
}

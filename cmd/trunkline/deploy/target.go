package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

var errInterrupted = errors.New("interrupted")

// Target selects hosts of a live game. It does not check them, so it also works on a host that a deploy would reject.
type Target struct {
	File string // the path of deploy.yaml
	Host string // an SSH name, address, region or node ID; empty for all hosts
	// Warn gets a problem that does not end the command. The message may contain text from a host.
	Warn func(message string)
}

// connect returns the selected hosts that respond, in the file's order, and warns of the others. It stops at a host for which isEnough,
// if not nil, returns true. The caller must call hangUp, unless there is an error.
func (t Target) connect(ctx context.Context, isEnough func(*host) bool) (found *fleet, hangUp func(), err error) {
	f, err := readFile(t.File)
	if err != nil {
		return nil, nil, err
	}
	lines := slices.DeleteFunc(slices.Clone(f.hosts), func(line hostLine) bool { return !line.isCalled(t.Host) })
	byNodeID := t.Host != "" && len(lines) == 0 // which only the hosts know
	if len(lines) == 0 {
		lines = f.hosts
	}

	found = &fleet{file: f}
	failure := errors.New("no host is reachable; check your network and your SSH key")
	var others []string
	hangUp = dial(ctx, lines, func(h *host, err error) bool {
		switch {
		case ctx.Err() != nil:
			found.hosts, failure = nil, errInterrupted
		case err != nil && len(lines) == 1:
			failure = h.wrap(err)
		case err != nil:
			t.Warn("skipping " + h.wrap(err).Error())
		case byNodeID && !strings.EqualFold(h.nodeID, t.Host):
			others = append(others, fmt.Sprintf("%s (%s)", h.nodeID, h))
			failure = fmt.Errorf("no reachable host matches --host %.64q; choose from %s", t.Host, strings.Join(others, ", "))
		default:
			found.hosts = append(found.hosts, h)
			return isEnough != nil && isEnough(h) || byNodeID
		}
		return false
	})
	if len(found.hosts) == 0 {
		hangUp()
		return nil, nil, failure
	}
	return found, hangUp, nil
}

// choose is like connect, but returns the first host whose node is ready, or else one whose node is running. A host that the user has
// named needs no node, because some commands repair a stopped one.
func (t Target) choose(ctx context.Context) (chosen *host, hangUp func(), err error) {
	var ready, running, named *host
	_, hangUp, err = t.connect(ctx, func(h *host) bool {
		state, err := h.run("node_readiness")
		switch {
		case err != nil:
			t.Warn("skipping " + h.wrap(err).Error())
		case state == "ready":
			ready = h
		case state == "running":
			running = cmp.Or(running, h)
		case t.Host != "":
			named = cmp.Or(named, h)
		}
		return ready != nil
	})
	chosen = cmp.Or(ready, running, named)
	if chosen == nil && err == nil {
		hangUp()
		err = errors.New("no reachable host has a running node; see 'npm run logs -- --source node', or choose a host with --host")
	}
	return chosen, hangUp, err
}

func (h hostLine) isCalled(name string) bool {
	names := []string{h.name, h.destination(), h.region}
	if h.address.IsValid() {
		names = append(names, h.address.String())
	}
	return slices.ContainsFunc(names, func(own string) bool { return strings.EqualFold(own, name) })
}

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

// Target selects hosts of a live game. Unlike a fleet, it does not inspect them, so it also works on a host that a deploy would reject.
type Target struct {
	File string // the path of deploy.yaml
	Host string // an SSH name, address, region or node ID; empty for all hosts
	// Warn gets a problem that does not end the command. The message may contain text from a host.
	Warn func(message string)
}

// visit connects to the selected hosts in the file's order, and passes those that respond to use until it returns true. use must close the
// host's session.
func (t Target) visit(ctx context.Context, use func(*host) (isDone bool)) error {
	f, err := readFile(t.File)
	if err != nil {
		return err
	}
	lines := slices.DeleteFunc(slices.Clone(f.hosts), func(line hostLine) bool { return !line.isCalled(t.Host) })
	byNodeID := t.Host != "" && len(lines) == 0 // which only the hosts know
	if len(lines) == 0 {
		lines = f.hosts
	}

	var others []string
	found := false
	for _, line := range lines { // one at a time, because ssh may prompt
		h := &host{hostLine: line}
		err := h.identify(ctx)
		switch {
		case ctx.Err() != nil:
			h.disconnect()
			return errInterrupted
		case err != nil:
			h.disconnect()
			if len(lines) == 1 {
				return h.wrap(err)
			}
			t.Warn("skipping " + h.wrap(err).Error())
		case byNodeID && !strings.EqualFold(h.nodeID, t.Host):
			h.disconnect()
			others = append(others, fmt.Sprintf("%s (%s)", h.nodeID, h))
		default:
			found = true
			if use(h) || byNodeID {
				return nil
			}
		}
	}

	switch {
	case found:
		return nil
	case len(others) > 0:
		return fmt.Errorf("no reachable host matches --host %.64q; choose from %s", t.Host, strings.Join(others, ", "))
	}
	return errors.New("no host is reachable; check your network and your SSH key")
}

// choose returns the first host whose node is ready, or else one whose node is running. A host that the user has named needs no node,
// because some commands repair a stopped one.
func (t Target) choose(ctx context.Context) (*host, error) {
	var ready, running, first *host
	err := t.visit(ctx, func(h *host) bool {
		defer h.disconnect()
		state, err := h.run("node_readiness")
		switch {
		case err != nil:
			t.Warn("skipping " + h.wrap(err).Error())
			return false
		case state == "ready":
			ready = h
		case state == "running":
			running = cmp.Or(running, h)
		}
		first = cmp.Or(first, h)
		return ready != nil
	})
	if t.Host == "" {
		first = nil
	}
	h := cmp.Or(ready, running, first)
	if h == nil && err == nil {
		err = errors.New("no reachable host has a running node; see 'npm run logs -- --source node', or choose a host with --host")
	}
	return h, err
}

func (h hostLine) isCalled(name string) bool {
	names := []string{h.name, h.destination(), h.region}
	if h.address.IsValid() {
		names = append(names, h.address.String())
	}
	return slices.ContainsFunc(names, func(own string) bool { return strings.EqualFold(own, name) })
}

// identify opens a read-only session, and learns the node's ID. If the node's settings are invalid, it uses the SSH name instead.
func (h *host) identify(ctx context.Context) error {
	if err := h.connect(ctx, readOnly, nil); err != nil {
		return err
	}
	out, err := h.run("identify_node")
	facts := parseFacts(out)
	h.nodeID = h.name
	if config, err := parseNodeConfig(facts["config"]); err == nil {
		h.nodeID = cmp.Or(config.text("node-id"), strings.ToLower(strings.TrimSpace(facts["hostname"])), h.name)
	}
	return err
}

func (h *host) disconnect() {
	if h.shell != nil {
		h.close()
	}
}

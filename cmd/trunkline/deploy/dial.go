package deploy

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
)

// responseLimit ends a session that hangs despite the timeouts of ssh and the scripts, as on a host whose disk has stalled.
const responseLimit = time.Minute

// needsPrompt matches the failures of ssh that a password, a passphrase or a confirmation can fix.
var needsPrompt = regexp.MustCompile(`Permission denied \(|Host key verification failed`)

// dial opens read-only sessions to all hosts concurrently, without prompts. It passes each host and its error to use, in order, until that
// returns true, and lets ssh prompt for a host only when its turn comes. The caller must call hangUp.
func dial(ctx context.Context, lines []hostLine, use func(*host, error) (isDone bool)) (hangUp func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all fleet
	var dials sync.WaitGroup
	var turns []func() error
	for _, line := range lines {
		session, abort := context.WithCancel(ctx)
		h := &host{hostLine: line, abort: abort}
		unattended := sync.OnceValue(func() error { // this timeout overrides the usual one, because ssh uses an option's first value
			return h.withinLimit(func() error { return h.openReadOnly(session, "-o", "BatchMode=yes", "-o", "ConnectTimeout=8") })
		})
		dials.Go(func() { _ = unattended() })
		all.hosts, turns = append(all.hosts, h), append(turns, func() error {
			if needsPrompt.MatchString(fmt.Sprint(unattended())) {
				return h.openReadOnly(session)
			}
			return unattended()
		})
	}
	for i, h := range all.hosts {
		if use(h, turns[i]()) {
			break
		}
	}
	return func() {
		cancel() // closing would wait for an unresponsive host
		dials.Wait()
		all.close()
	}
}

// openReadOnly takes no lock, and learns the node's ID. If the node's settings are invalid, it uses the SSH name instead.
func (h *host) openReadOnly(ctx context.Context, options ...string) (err error) {
	// Logs compress well, and /run is in memory, so it has space when the disk is full.
	h.shell, err = openShell(ctx, h.ssh(ctx, append(options, "-C"), "bash", "-s", "/run"))
	if err != nil {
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

func (h *host) withinLimit(steps func() error) error {
	limit := time.AfterFunc(responseLimit, h.abort)
	err := steps()
	if !limit.Stop() {
		return fmt.Errorf("no response within %.0f s", responseLimit.Seconds())
	}
	return err
}

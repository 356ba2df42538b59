package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

// surveyLimit ends a session that hangs despite the timeouts in scripts/status.sh, as on a host whose disk has stalled.
const surveyLimit = time.Minute

var (
	// unattended overrides a host's usual timeout, because ssh uses the first value of an option.
	unattended = []string{"-o", "BatchMode=yes", "-o", "ConnectTimeout=8"}
	// needsPrompt matches the failures of ssh that a password, a passphrase or a confirmation can fix.
	needsPrompt = regexp.MustCompile(`Permission denied \(|Host key verification failed`)
)

// survey is what one host has reported for a Status.
type survey struct {
	*host
	err error // why the rest is incomplete

	isLocked, makesBackups, hasQuorum bool

	checks             []admin.Check
	backends           []admin.Backend // the game's, on all hosts
	layouts            map[string]layout
	disks              []Disk
	databaseError      string
	role               CopyRole // empty unless its PostgreSQL responds
	synchronousStandby string   // a node ID
}

// surveyHosts handles each host on its own, so that one that is down or broken neither delays nor fails the others.
func surveyHosts(ctx context.Context, f *file) (surveys []*survey) {
	var terminal sync.Mutex
	var sessions sync.WaitGroup
	for _, line := range f.hosts {
		v := &survey{host: &host{hostLine: line}}
		surveys = append(surveys, v)
		sessions.Go(func() { v.err = v.take(ctx, &terminal) })
	}
	sessions.Wait()
	return surveys
}

// take connects without prompts first. Only a host that needs one waits for the terminal.
func (v *survey) take(ctx context.Context, terminal *sync.Mutex) error {
	if err := v.resolve(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	limit := time.AfterFunc(surveyLimit, cancel)
	defer limit.Stop()

	err := v.open(ctx, unattended)
	if err != nil && needsPrompt.MatchString(err.Error()) {
		limit.Stop()
		terminal.Lock()
		err = v.open(ctx, nil)
		terminal.Unlock()
		limit.Reset(surveyLimit)
	}
	if err == nil {
		err = v.gather()
		v.close()
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("no response within %.0f s", surveyLimit.Seconds())
	}
	return err
}

func (v *survey) open(ctx context.Context, options []string) (err error) {
	v.shell, err = openShell(ctx, v.ssh(ctx, options, "bash", "-s", "/run")) // /run has space when the disk is full
	if err == nil {
		_, err = v.run("true") // the first step reports a failed connection
	}
	return err
}

func (v *survey) gather() error {
	out, err := v.run("survey_host", v.address.String())
	if err != nil {
		return err
	}
	facts := parseFacts(out)
	if err := v.learn(facts); err != nil {
		return err
	}
	var node struct{ Checks []admin.Check }
	_ = json.Unmarshal([]byte(facts["status"]), &node) // empty unless the node is running
	v.checks, v.layouts, v.disks = node.Checks, parseMachine(out).layouts, parseDisks(facts["disks"])
	v.isLocked, v.makesBackups = facts["locked"] != "", facts["backup-age"] != ""

	// An invalid URL stays off the command line, where its password would not be recognized.
	store, _, storeErr := recordedStore(v.host)
	var url string
	if store.url != nil {
		url = v.env.get("DATABASE_URL")
	}
	if out, err = v.run("survey_services", appID, url, strconv.Itoa(databasePort)); err != nil {
		return err
	}
	facts = parseFacts(out)
	var list admin.BackendList
	_ = json.Unmarshal([]byte(facts["backends"]), &list)
	v.backends, v.hasQuorum = list.Backends, facts["quorum"] != ""
	v.isLocked = v.isLocked || facts["locked"] != "" // a deploy may have begun or finished in between
	role, standby, _ := strings.Cut(strings.TrimSpace(facts["copy"]), "\n")
	v.role, v.synchronousStandby = CopyRole(role), standby

	if storeErr != nil {
		v.databaseError = errors.Unwrap(storeErr).Error()
	} else if url != "" {
		v.databaseError = parseStoreError(facts["store"])
	}
	return nil
}

// parseStoreError shortens the output of query_store, whose advice is about the flags of another command.
func parseStoreError(out string) string {
	if out = strings.Join(strings.Fields(out), " "); out == "ok" {
		return ""
	}
	cause, _, _ := strings.Cut(strings.TrimPrefix(out, "trunkline: "), "; check that PostgreSQL runs")
	return cmp.Or(cause, "it does not respond")
}

// parseDisks parses the output of df, which repeats a file system for each directory on it.
func parseDisks(text string) (disks []Disk) {
	for _, found := range regexp.MustCompile(`(?m)^ *(\d+) +(-?\d+) +(\S+) +(\S+) +(.+)$`).FindAllStringSubmatch(text, -1) {
		d := Disk{Mount: found[5]}
		for i, field := range []*int64{&d.Size, &d.Free, &d.Inodes, &d.FreeInodes} {
			n, _ := strconv.ParseInt(found[i+1], 10, 64) // "-" without a limit on inodes
			*field = max(n, 0)
		}
		if !slices.ContainsFunc(disks, func(other Disk) bool { return other.Mount == d.Mount }) {
			disks = append(disks, d)
		}
	}
	return disks
}

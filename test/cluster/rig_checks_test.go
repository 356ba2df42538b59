//go:build e2e

package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A group says how the current fault affects a client. A client belongs to the highest group that applies.
type group int

const (
	bystander    group = iota
	inRoom             // the victim is the room's backend or owner node, or the fault affects the whole cluster
	atVictim           // the victim is the client's node
	atSilentNode       // the client's node is paused or cut off, so the client may wait until the repair
)

var groupNames = [...]string{"other clients", "clients of affected rooms", "clients of the node", "clients of the silent node"}

// checker applies the checks of README.md to a history, except for I4. It keeps only a summary, so a history may be of
// any length. Each process's events must arrive in order, but those of different processes may overtake each other.
type checker struct {
	lossless  bool // whether I3 rejects every gap of a client that stays with one backend
	mayAsk    bool // whether any node may ask its clients to move, because faults of two others can take its quorum
	cloned    bool // whether two processes have one identity, so that they may share an epoch and the node may drop and report a message
	overlap   bool // whether random faults overlap in this run, so that I13 reports findings instead of failing
	splitVote bool // whether this run's election is so long that leases and sessions may end

	ledger   *soakLedger // which load of a room has handled each message
	clients  map[string]*clientSummary
	owners   map[string]string // the owner node of each attached backend
	epochs   map[string]map[uint64]*epochSummary
	leases   map[uint64]*leaseSummary
	victims  map[string]bool // nodes
	longest  map[group]time.Duration
	timings  map[string][]time.Duration // one entry for each run
	counts   map[string]int             // by Op
	problems []string
	findings []string // violations of I13 that do not fail the test
	timeline []string // this run's faults, and their effects on backends

	lastBlocked string          // the backend that blockingMessage has stopped last
	survivors   map[string]bool // the rooms whose crashing alarm has run to its end
}

type clientSummary struct {
	room, node, backend string
	group               group
	epoch               uint64
	moves               int     // changes of the epoch
	last, answered      int     // number of the last answer, and of the highest
	waiting             []int64 // send times of the messages after answered
	answeredSentAt      int64
	gap                 bool // whether a gap was reported since the last new answer
	lost, acknowledged  int
	gaps                int
	mayMove             bool // its node, or that node's link to the leader, had a fault, so it may be asked to leave, even after the repair
}

type epochSummary struct {
	process             string
	first, last         int // numbers of the first and the last commit
	since, lastCommitAt int64
}

type leaseSummary struct {
	readyAt, expiredAt int64
}

func newChecker() *checker {
	return &checker{
		ledger: newSoakLedger(), clients: map[string]*clientSummary{}, owners: map[string]string{}, epochs: map[string]map[uint64]*epochSummary{},
		leases: map[uint64]*leaseSummary{}, victims: map[string]bool{}, longest: map[group]time.Duration{},
		timings: map[string][]time.Duration{}, counts: map[string]int{}, survivors: map[string]bool{},
	}
}

func entry[K comparable, V any](m map[K]*V, key K) *V {
	if m[key] == nil {
		m[key] = new(V)
	}
	return m[key]
}

func (k *checker) fail(check string, e event, format string, args ...any) {
	k.problems = append(k.problems, fmt.Sprintf("%s at %s: ", check, clockOf(e))+fmt.Sprintf(format, args...))
}

func clockOf(e event) string { return e.Time().Format("15:04:05.000") }

// timelineOps are the events that explain a finding.
var timelineOps = []string{"fault", "repair", "crashed", "killed", "detached", "attached"}

func (k *checker) record(e event) {
	k.counts[e.Op]++
	if e.Op == "handled" {
		k.ledger.record(e)
		return
	}
	if e.User != "" {
		k.recordClient(entry(k.clients, e.User), e)
		return
	}
	if slices.Contains(timelineOps, e.Op) {
		words := strings.Fields(fmt.Sprintln(clockOf(e), e.Op, e.Backend, e.Node, e.Room, e.Text))
		k.timeline = append(k.timeline, strings.Join(words, " "))
	}
	switch e.Op {
	case "run": // and not "recovered", because a disconnect may follow the last repair
		k.overlap, k.timeline = false, nil
	case "overlap":
		k.overlap = true
	case "attached":
		k.owners[e.Backend] = e.Node
	case "detached", "killed":
		delete(k.owners, e.Backend)
	case "blocked":
		k.lastBlocked = e.Backend
	case "alarm survived":
		k.survivors[e.Room] = true
	case "loaded", "commit":
		k.recordEpoch(e)
	case "ready", "expired":
		k.checkLease(e)
	case "victim":
		k.recordVictim(e)
	case "may move":
		for _, c := range k.clients {
			c.mayMove = true
		}
	case "recovered":
		for g, wait := range k.longest {
			if !k.splitVote {
				k.timings[groupNames[g]] = append(k.timings[groupNames[g]], wait)
			}
		}
		fallthrough
	case "prepared":
		k.splitVote = false
		clear(k.longest)
		for _, c := range k.clients {
			c.group, c.mayMove = bystander, c.mayMove || k.victims[c.node]
		}
		clear(k.victims)
	case "split vote":
		k.splitVote = true
	case "timed":
		k.timings[e.Text] = append(k.timings[e.Text], time.Duration(e.At-e.Began))
	}
}

// recordVictim sorts the clients into groups. A victim without a node and a backend is the whole cluster.
func (k *checker) recordVictim(e event) {
	if e.Node != "" {
		k.victims[e.Node] = true
	}
	for _, c := range k.clients {
		switch {
		case e.Node != "" && c.node == e.Node:
			c.group = max(c.group, group(e.N))
		case e.Node != "" && k.owners[c.backend] == e.Node, e.Node == "" && cmp.Or(e.Backend, c.backend) == c.backend:
			c.group = max(c.group, inRoom)
		}
	}
}

func (k *checker) recordClient(c *clientSummary, e event) {
	c.room = e.Room
	switch e.Op {
	case "connected":
		c.node = e.Node
	case "disconnected":
		k.checkDisconnect(c, e)
		c.node, c.mayMove = "", false
	case "sent":
		c.waiting = append(c.waiting, e.At)
	case "answer":
		k.checkAnswer(c, e)
	case "gap":
		c.gap, c.gaps, c.lost = true, c.gaps+1, c.lost+e.Lost
		if e.Lost > 0 && !k.cloned {
			k.fail("I3", e, "%s has lost %d of its messages", e.User, e.Lost)
		}
	case "acknowledged":
		c.acknowledged = e.N
	case "failed":
		k.fail("I3", e, "%s has failed: %s", e.User, e.Text)
	}
}

// checkDisconnect applies I13. When random faults overlap, the checker cannot tell whether a disconnect was avoidable, so it leaves
// that to a person. I3 still checks the client's messages.
func (k *checker) checkDisconnect(c *clientSummary, e event) {
	asked := (c.mayMove || k.mayAsk || k.splitVote) && strings.Contains(e.Text, "code 1001")
	if k.victims[c.node] || asked {
		return
	}
	text := fmt.Sprintf("I13 at %s: %s in room %s was disconnected from %s, which had no fault: %s", clockOf(e), e.User, e.Room, c.node, e.Text)
	if k.overlap {
		k.findings = append(k.findings, text)
	} else {
		k.problems = append(k.problems, text)
	}
}

// takeFindings returns the findings since the last call, followed by the run's timeline, or "" if there are none. It omits those
// that contain known, unless that is empty.
func (k *checker) takeFindings(known string) string {
	const shown = 10 // clients retry until the repair, so the others are usually repetitions
	lines := slices.DeleteFunc(k.findings, func(f string) bool { return known != "" && strings.Contains(f, known) })
	k.findings = nil
	if len(lines) == 0 {
		return ""
	}
	if len(lines) > shown {
		lines = append(lines[:shown], fmt.Sprintf("and %d more", len(lines)-shown))
	}
	return strings.Join(slices.Concat(lines, []string{"The history of this run:"}, k.timeline), "\n")
}

func (k *checker) checkAnswer(c *clientSummary, e event) {
	switch {
	case e.Epoch < c.epoch:
		k.fail("I1", e, "%s received an answer of epoch %d after one of epoch %d", e.User, e.Epoch, c.epoch)
	case e.N > c.answered+len(c.waiting):
		k.fail("I3", e, "%s received answer %d before it sent that message", e.User, e.N)
		return
	case k.cloned:
	case e.Epoch == c.epoch && e.N <= c.last:
		k.fail("I3", e, "%s received answer %d after answer %d of the same epoch", e.User, e.N, c.last)
	case e.N > c.answered+1 && !c.gap:
		k.fail("I3", e, "%s received answer %d after answer %d without a gap", e.User, e.N, c.answered)
	case e.Epoch == c.epoch && c.gap && k.lossless && !k.splitVote && c.group != atSilentNode:
		k.fail("I3", e, "%s had a gap before answer %d, although its room stayed on %s", e.User, e.N, e.Backend)
	}
	if e.Epoch != c.epoch {
		c.moves++
	}
	if fresh := e.N - c.answered; fresh > 0 {
		k.longest[c.group] = max(k.longest[c.group], time.Duration(e.At-c.waiting[0]))
		c.answered, c.answeredSentAt, c.waiting = e.N, c.waiting[fresh-1], c.waiting[fresh:]
	}
	c.epoch, c.backend, c.last, c.gap = e.Epoch, e.Backend, e.N, false
}

func (k *checker) recordEpoch(e event) {
	if k.epochs[e.Room] == nil {
		k.epochs[e.Room] = map[uint64]*epochSummary{}
	}
	s := entry(k.epochs[e.Room], e.Epoch)
	if s.process = cmp.Or(s.process, e.Key); s.process != e.Key && !k.cloned {
		k.fail("I2", e, "two processes had room %s in epoch %d", e.Room, e.Epoch)
	}
	s.since = cmp.Or(s.since, e.At)
	if e.Op == "commit" {
		s.first, s.last, s.lastCommitAt = cmp.Or(s.first, e.N), e.N, e.Began
	}
}

// checkCommits compares each epoch of a room with all later ones, by the numbers of the commits and by the clock.
func (k *checker) checkCommits() {
	for room, epochs := range k.epochs {
		var before epochSummary
		for _, epoch := range slices.Sorted(maps.Keys(epochs)) {
			s := epochs[epoch]
			if s.first != 0 && s.first <= before.last || s.since < before.lastCommitAt {
				k.fail("I2", event{At: s.since}, "room %s has accepted a commit of an older epoch after epoch %d began", room, epoch)
			}
			before.last, before.lastCommitAt = max(before.last, s.last), max(before.lastCommitAt, s.lastCommitAt)
		}
	}
}

// checkHandled rejects a message that one load of a room has skipped or handled twice. The store cannot show that, if a later load has
// made up for it. A clone may do both.
func (k *checker) checkHandled() {
	now := event{At: time.Now().UnixNano()}
	for user, c := range k.clients {
		k.ledger.checkClient(event{At: now.At, User: user, Room: c.room, N: c.acknowledged, Lost: c.lost})
	}
	for _, violation := range k.ledger.violations {
		if !k.cloned {
			k.fail("I3", now, "%s", violation)
		}
	}
}

// checkStored compares the final content of a room with the acknowledged messages.
func (k *checker) checkStored(room string, content roomContent) {
	now := event{At: time.Now().UnixNano()}
	for user, c := range k.clients {
		if c.room != room {
			continue
		}
		stored, last := 0, 0
		for _, run := range content[user] {
			if run[0] <= last {
				k.fail("I3", now, "room %s has applied message %d of %s after message %d", room, run[0], user, last)
			}
			stored, last = stored+run[1]-run[0]+1, run[1]
		}
		if c.acknowledged == 0 || stored+c.lost < c.acknowledged || last > c.acknowledged {
			k.fail("I3", now, "room %s has the messages %v of %s, but %d were acknowledged and %d reported as lost", room, content[user], user, c.acknowledged, c.lost)
		}
	}
}

// checkLease rejects a node that is ready under a lease after another node has seen the end of that lease.
func (k *checker) checkLease(e event) {
	s := entry(k.leases, e.Epoch)
	if e.Op == "ready" {
		s.readyAt = e.Began
	} else {
		s.expiredAt = cmp.Or(s.expiredAt, e.At)
	}
	if s.expiredAt != 0 && s.readyAt > s.expiredAt {
		k.fail("I6", e, "%s was ready %v after its lease %d had expired", e.Node, time.Duration(s.readyAt-s.expiredAt), e.Epoch)
	}
}

// percentile returns the smallest value that is at least as large as p percent of the values.
func percentile(values []time.Duration, p int) time.Duration {
	return slices.Sorted(slices.Values(values))[(len(values)*p+99)/100-1]
}

// checkTimes compares the 99th percentile of each timing with its limit, if it has one.
func (k *checker) checkTimes(limits map[string]time.Duration) {
	for name, values := range k.timings {
		if limit, p99 := limits[name], percentile(values, 99); limit != 0 && p99 > limit {
			k.fail("I5", event{At: time.Now().UnixNano()}, "%s: p99 is %v, want at most %v", name, p99.Round(time.Millisecond), limit)
		}
	}
}

// resources are summed over all nodes, because a leader needs more than a follower.
type resources struct {
	goroutines, files int
	serving           int // goroutines of clients, rooms and tunnels
}

// checkReleased allows for the links and pooled connections between nodes, which stay open after their first use. So do each node's
// loop, with its goroutine and descriptors, and its pipe for yielding.
func (now resources) checkReleased(before resources, nodes int) error {
	pairs := nodes * (nodes - 1)
	if now.serving > before.serving || now.goroutines > before.goroutines+30*pairs+nodes || now.files > before.files+15*pairs+3*nodes {
		return fmt.Errorf("I7: the idle nodes had %+v before the load, and have %+v after it", before, now)
	}
	return nil
}

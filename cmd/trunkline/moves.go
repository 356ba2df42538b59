package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
)

const (
	maxConcurrentMoves = 16
	maxMoveRate        = 1000
	// defaultCapacity is the number of rooms that placement assumes for a backend without a capacity.
	defaultCapacity = 1000
)

type roomsCommand struct {
	List  roomListCommand  `cmd:"" default:"withargs" help:"List rooms. Plain 'trunkline rooms' does the same."`
	Move  roomMoveCommand  `cmd:"" help:"Move a room to another backend while its clients stay connected."`
	Why   roomWhyCommand   `cmd:"" help:"Show where a room is, why it left its former backends, and the path of each session."`
	Retry roomRetryCommand `cmd:"" help:"End the quarantine of a room that has crashed its backends."`

	Overdue        roomOverdueCommand    `cmd:"" help:"List the rooms that fail to load for their alarm, with the reason."`
	CancelReminder cancelReminderCommand `cmd:"" help:"Stop loading a room for its alarm."`
	GiveUp         giveUpCommand         `cmd:"" help:"Give up a room's stuck post to another room."`
	DeadLetters    deadLettersCommand    `cmd:"" help:"List, resend or discard the failed posts that a room keeps."`

	Show       roomShowCommand   `cmd:"" help:"Show a typed room's state, online users, alarm, tasks and recent errors."`
	Edit       roomEditCommand   `cmd:"" help:"Change a typed room's state, in an editor or from a file."`
	Call       roomCallCommand   `cmd:"" help:"Call a method of a typed room."`
	CancelTask cancelTaskCommand `cmd:"" help:"Cancel a task of a typed room."`
	Delete     roomDeleteCommand `cmd:"" help:"Delete a typed room and its saved state."`
}

type discardFlag struct {
	DiscardState bool `help:"Whether to move rooms without a save handler or whose save fails, or to a backend with another store. Those rooms lose their state."`
}

type roomMoveCommand struct {
	roomFlags
	discardFlag
	To string `help:"ID or name of the target backend. Default: the node's choice, preferably in the room's home region." placeholder:"BACKEND"`
}

func (c *roomMoveCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := checkRoom(c.Room); err != nil {
		return err
	}
	move, err := client.MoveRoom(ctx, app, c.Room, admin.MoveRequest{To: c.To, DiscardState: c.DiscardState})
	return c.printResult(w, move, err, func(t io.Writer) { writeRow(t, describeMove(move)) })
}

func describeMove(m admin.Move) string {
	return fmt.Sprintf("moved room %s from %s to %s in %.0f ms", roomnames.Label(m.RoomName, m.Room), m.FromName, m.ToName, m.Millis)
}

// plannedMove is one room's move in a drain or rebalance: the room, its source and target backends, the reason, and the error if it has
// failed. If To is 0, the node chooses the target.
type plannedMove struct {
	App      string `json:"appId"`
	Room     string `json:"room"`
	RoomName string `json:"roomName,omitempty"`
	From     uint64 `json:"from"`
	FromName string `json:"fromName"`
	To       uint64 `json:"to,omitempty"`
	ToName   string `json:"toName,omitempty"`
	Error    string `json:"error,omitempty"` // why the room has not moved

	Reason string         `json:"reason,omitempty"` // why rebalance moves the room
	Home   admin.RoomHome `json:"home,omitzero"`

	attempted bool // the node began the move, so the room may have left its backend
}

func planMove(room admin.Room, to admin.Backend) plannedMove {
	return plannedMove{
		App: room.App, Room: room.Room, RoomName: room.Name, From: room.Backend, FromName: room.BackendName, To: to.ID, ToName: to.BackendName,
	}
}

// describeError returns the text of the node's error about a move, with the room's name in place of its ID if the room has a name.
func (p plannedMove) describeError(err error) string {
	return strings.Replace(err.Error(), strconv.Quote(p.Room), strconv.Quote(cmp.Or(p.RoomName, p.Room)), 1)
}

// moveReport is the result of a drain or rebalance: the moves that have succeeded, and the planned moves whose rooms are left.
type moveReport struct {
	Moved []admin.Move  `json:"moved"`
	Left  []plannedMove `json:"left"`
}

// planFlags holds the flags that drain and rebalance share, such as the app, the rate of moves and --dry-run.
type planFlags struct {
	adminFlags
	outputFlags
	appFilter
	discardFlag
	Rate   int  `help:"Maximum number of rooms or tunnels to move per second, from 1 to 1000." placeholder:"N" default:"10"`
	DryRun bool `help:"Whether to print the plan and change nothing."`
}

func (f *planFlags) checkRate() error {
	if f.Rate < 1 || f.Rate > maxMoveRate {
		return usageErrorf("invalid --rate %d: must be between 1 and %d", f.Rate, maxMoveRate)
	}
	return nil
}

func (f *planFlags) printPlan(w *cli, plan []plannedMove, names appNames) error {
	return f.print(w, map[string]any{"planned": append([]plannedMove{}, plan...)}, func(t io.Writer) {
		hasHomes := slices.ContainsFunc(plan, func(p plannedMove) bool { return p.Home.Region != "" })
		table := newRoomTable(plan, func(p plannedMove) string { return p.RoomName })
		writeRowAndMore(t, hasHomes, table.row("ROOM", "NAME", "APP", "FROM", "TO", "WHY")...)
		for _, p := range plan {
			writeRowAndMore(t, hasHomes, table.row(p.Room, p.RoomName, names(p.App), p.FromName, cmp.Or(p.ToName, "(any)"), describeReason(p))...)
		}
	})
}

// runPlan carries out the planned moves, up to maxConcurrentMoves at a time and starting at most f.Rate per second. It tries each once, and
// returns which have succeeded and which have failed. It writes its progress to stderr, so that stdout holds only the report.
func (f *planFlags) runPlan(ctx context.Context, w *cli, client *admin.Client, cause string, plan []plannedMove) moveReport {
	report := moveReport{Moved: []admin.Move{}, Left: []plannedMove{}}
	var mu sync.Mutex
	var moves errgroup.Group
	moves.SetLimit(maxConcurrentMoves)

	for i, p := range plan {
		if i > 0 {
			time.Sleep(time.Second / time.Duration(f.Rate))
		}
		moves.Go(func() error {
			request := admin.MoveRequest{From: p.From, To: formatOr("%d", p.To, ""), Cause: cause, DiscardState: f.DiscardState}
			move, err := client.MoveRoom(ctx, p.App, p.Room, request)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failure, answered := errors.AsType[*admin.Failure](err)
				p.Error = p.describeError(err)
				// Without an answer, or with status 503, the node may have begun the move, so the room may have left its backend.
				p.attempted = !answered || failure.Status == http.StatusServiceUnavailable
				report.Left = append(report.Left, p)
			} else {
				move.RoomName = cmp.Or(move.RoomName, p.RoomName)
				report.Moved = append(report.Moved, move)
			}
			writeRow(w.stderr, fmt.Sprintf("[%d/%d] %s", len(report.Moved)+len(report.Left), len(plan), cmp.Or(p.Error, describeMove(move))))
			return nil
		})
	}
	_ = moves.Wait() // the report holds the errors
	return report
}

// printReport prints how many rooms a drain or rebalance has moved and left, or the whole report as JSON. It fails if any room is left.
func (f *planFlags) printReport(w *cli, operation string, r moveReport) error {
	err := f.print(w, r, func(t io.Writer) { writeRow(t, fmt.Sprintf("rooms moved: %d, left: %d", len(r.Moved), len(r.Left))) })
	if len(r.Left) > 0 {
		return fmt.Errorf("%s: some rooms are left; first error: %s", operation, r.Left[0].Error)
	}
	return err
}

// roomsByBackend fetches all rooms of an app, or of all apps, and returns them grouped by the ID of their backend.
func roomsByBackend(ctx context.Context, client *admin.Client, app appID) (map[uint64][]admin.Room, error) {
	rooms := map[uint64][]admin.Room{}
	for after := ""; ; {
		page, err := client.Rooms(ctx, app, after, admin.MaxPage)
		for _, room := range page.Rooms {
			rooms[room.Backend] = append(rooms[room.Backend], room)
		}
		if after = page.Next; err != nil || after == "" {
			return rooms, err
		}
	}
}

type drainCommand struct {
	planFlags
	Cancel     bool   `help:"Whether to end the drain. Rooms, clients and tunnels that have left stay elsewhere."`
	Kind       string `help:"Type of the target: auto, backend or node." enum:"auto,backend,node" placeholder:"KIND" default:"auto"`
	ClientRate int    `help:"Maximum number of a node's clients to redirect per second." placeholder:"N" default:"500"`
	Force      bool   `help:"Whether to close the clients and tunnels that remain on a node."`
	Name       string `arg:"" help:"ID or name of a backend, or name of a node."`
}

func (c *drainCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := c.checkRate(); err != nil {
		return err
	}
	if c.Cancel && c.DryRun {
		return usageErrorf("--cancel and --dry-run exclude each other; use only one")
	}

	switch isNode, err := c.namesNode(ctx, client, app); {
	case err != nil:
		return err
	case isNode && c.DiscardState:
		return usageErrorf("--discard-state applies only to a backend; a node's drain moves no room")
	case isNode:
		c.Name = strings.ToLower(c.Name)
		return c.drainNode(ctx, w, client)
	case c.Force:
		return usageErrorf("--force applies only to a node; stop the backend to move its remaining rooms")
	}
	return c.drainBackend(ctx, w, client, app)
}

func (c *drainCommand) drainBackend(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	backend, err := client.Drain(ctx, app, admin.DrainRequest{Backend: c.Name, Cancel: c.Cancel, DryRun: c.DryRun})
	if err != nil {
		return err
	}
	if c.Cancel {
		return c.print(w, backend, func(t io.Writer) { writeRow(t, "backend "+backend.BackendName+" gets new rooms again") })
	}

	rooms, err := roomsByBackend(ctx, client, backend.App)
	if err != nil {
		return err
	}
	var plan []plannedMove
	for _, room := range rooms[backend.ID] {
		plan = append(plan, planMove(room, admin.Backend{}))
	}
	if c.DryRun {
		return c.printPlan(w, plan, newAppNames(ctx, client))
	}

	report := c.runPlan(ctx, w, client, "drain", plan)
	// List the rooms again, because some may have ended or arrived during the drain.
	if rooms, err = roomsByBackend(ctx, client, backend.App); err != nil {
		return err
	}
	report.Left = leftByDrain(backend.ID, rooms, report.Left)
	return c.printReport(w, "drain backend "+c.Name, report)
}

// leftByDrain returns the rooms that a drain has left, each with its error: those still on the drained backend, and those whose move may
// have begun but has failed, wherever they are now. rooms must be a fresh list, because a room can end or arrive during the drain.
func leftByDrain(drained uint64, rooms map[uint64][]admin.Room, failed []plannedMove) []plannedMove {
	failures := map[string]plannedMove{}
	for _, p := range failed {
		failures[p.Room] = p
	}

	left := []plannedMove{}
	for _, backend := range slices.Sorted(maps.Keys(rooms)) {
		for _, room := range rooms[backend] {
			if failure := failures[room.Room]; failure.attempted {
				left = append(left, failure)
			} else if backend == drained {
				p := planMove(room, admin.Backend{})
				p.Error = cmp.Or(failure.Error, "room "+roomnames.Label(p.RoomName, p.Room)+" arrived during the drain; repeat the command")
				left = append(left, p)
			}
		}
	}
	return left
}

type rebalanceCommand struct{ planFlags }

func (c *rebalanceCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := c.checkRate(); err != nil {
		return err
	}

	backends, err := client.Backends(ctx, app)
	if err != nil {
		return err
	}
	rooms, err := roomsByBackend(ctx, client, app)
	if err != nil {
		return err
	}

	plan := planRebalance(backends, rooms)
	if c.DryRun {
		return c.printPlan(w, plan, newAppNames(ctx, client))
	}

	report := c.runPlan(ctx, w, client, "rebalance", plan)
	report.Left = dropOwnReturns(ctx, client, report.Left)
	return c.printReport(w, "rebalance", report)
}

// planRebalance returns the moves of a rebalance, without making them. The first moves bring rooms back to their home regions. The others
// even out the rooms, relative to capacity, among the backends that share an app, a region and a version. Only reachable native backends
// with the app's store take part, and only rooms that their backend has accepted move.
func planRebalance(backends []admin.Backend, rooms map[uint64][]admin.Room) []plannedMove {
	var shares []*backendShare
	var order [][3]string
	groups := map[[3]string][]*backendShare{}
	for _, b := range backends {
		isReachable := b.Connected || b.Elsewhere
		if b.Kind != "native" || b.OtherStore || !isReachable {
			continue
		}

		movable := slices.DeleteFunc(slices.Clone(rooms[b.ID]), func(r admin.Room) bool { return r.Status != "firm" })
		slices.SortStableFunc(movable, func(a, b admin.Room) int { return cmp.Compare(a.Sessions, b.Sessions) })
		share := &backendShare{backend: b, count: len(rooms[b.ID]), movable: movable}
		shares = append(shares, share)

		if !takesRooms(b) {
			// This backend is left out of the balancing, but planReturns may still bring its rooms home.
			continue
		}
		key := [3]string{b.App, b.Region, b.Version}
		if groups[key] == nil {
			order = append(order, key)
		}
		groups[key] = append(groups[key], share)
	}

	plan := planReturns(shares)
	for _, key := range order {
		plan = append(plan, planGroup(groups[key])...)
	}
	return plan
}

func takesRooms(b admin.Backend) bool { return !b.Draining && b.Health == "" }

// backendShare holds a backend's number of rooms and its movable rooms while a rebalance is planned.
type backendShare struct {
	backend admin.Backend
	count   int
	movable []admin.Room // rooms with the fewest sessions first
}

// utilization returns the ratio of rooms to capacity that the backend would have after it has received gained additional rooms. A backend
// without a capacity counts as having defaultCapacity.
func (s *backendShare) utilization(gained int) float64 {
	return float64(s.count+gained) / float64(cmp.Or(s.backend.Capacity, defaultCapacity))
}

func emptiestShare(shares []*backendShare) *backendShare {
	return slices.MinFunc(shares, func(a, b *backendShare) int { return cmp.Compare(a.utilization(1), b.utilization(1)) })
}

// planGroup returns the moves that even out a group of backends, and updates their shares. It keeps planning to move the room with the
// fewest sessions from the fullest backend that has a movable room to the emptiest, as long as the target stays less full than the source
// was.
func planGroup(group []*backendShare) (plan []plannedMove) {
	for {
		var from *backendShare
		for _, s := range group {
			if len(s.movable) > 0 && (from == nil || s.utilization(0) > from.utilization(0)) {
				from = s
			}
		}
		to := emptiestShare(group)
		if from == nil || to.utilization(1) >= from.utilization(0) {
			return plan
		}

		move := planMove(from.movable[0], to.backend)
		move.Reason = reasonLoad
		move.Home = from.movable[0].Home
		plan = append(plan, move)
		from.movable = from.movable[1:]
		from.count--
		to.count++
	}
}

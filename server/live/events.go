package live

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/trunkline-edge/trunkline/admin"
)

// maxEventsPerKind limits the events of one observation, so that a mass failure does not displace its own cause.
const maxEventsPerKind = 10

type eventList []admin.LiveEvent

func (l *eventList) info(app, format string, args ...any) {
	*l = append(*l, admin.LiveEvent{App: app, Text: fmt.Sprintf(format, args...)})
}

func (l *eventList) warn(app, format string, args ...any) {
	*l = append(*l, admin.LiveEvent{App: app, Text: fmt.Sprintf(format, args...), Warning: true})
}

// describeChanges returns the events between two observations, with causes before their effects.
func describeChanges(before, after State) (all eventList) {
	for _, describe := range []func(before, after State) eventList{nodeEvents, linkEvents, goneBackendEvents, backendEvents, roomEvents} {
		events := describe(before, after)
		slices.SortFunc(events, func(a, b admin.LiveEvent) int { return cmp.Compare(a.Text, b.Text) })
		all = append(all, events[:min(len(events), maxEventsPerKind)]...)
		if omitted := len(events) - maxEventsPerKind; omitted > 0 {
			all.info(allApps, "The list omits %s.", countOf(omitted, "similar event"))
		}
	}
	return all
}

func nodeEvents(before, after State) (events eventList) {
	remaining := make(map[string]admin.LiveNode)
	for _, node := range before.Nodes {
		remaining[node.NodeID] = node
	}
	for _, node := range after.Nodes {
		previous, known := remaining[node.NodeID]
		delete(remaining, node.NodeID)
		switch {
		case node.Status == previous.Status:
		case node.Status == admin.NodeGone:
			events.warn(allApps, "Node %s is gone.", node.NodeID)
		case !known, previous.Status == admin.NodeGone:
			events.info(allApps, "Node %s joined in region %s.", node.NodeID, node.Region)
		case node.Status == admin.NodeSilent:
			events.warn(allApps, "Node %s does not respond.", node.NodeID)
		case node.Status == admin.NodeDraining:
			events.info(allApps, "Node %s is stopping.", node.NodeID)
		default:
			events.info(allApps, "Node %s is live.", node.NodeID)
		}
		if node.Leader && !previous.Leader {
			events.info(allApps, "Node %s is now the leader.", node.NodeID)
		}
	}
	for name := range remaining {
		events.info(allApps, "Node %s left the cluster.", name)
	}
	return events
}

func linkEvents(before, after State) (events eventList) {
	previous := make(map[admin.LiveLink]bool)
	for _, link := range before.Links {
		previous[link] = true
	}
	for _, link := range after.Links {
		switch changed := previous[admin.LiveLink{From: link.From, To: link.To, Connected: !link.Connected}]; {
		case changed && link.Connected:
			events.info(allApps, "The link between %s and %s is up.", link.From, link.To)
		case changed:
			events.warn(allApps, "The link between %s and %s is down.", link.From, link.To)
		}
	}
	return events
}

func goneBackendEvents(before, after State) (events eventList) {
	for id, backend := range before.AllBackends {
		switch _, exists := after.AllBackends[id]; {
		case exists:
		case backend.Draining:
			events.info(backend.App, "Backend %s has stopped.", backend.Name)
		default:
			events.warn(backend.App, "Backend %s is gone. It had %s.", backend.Name, countOf(backend.Rooms, "room"))
		}
	}
	return events
}

func backendEvents(before, after State) (events eventList) {
	for id, backend := range after.AllBackends {
		switch previous, known := before.AllBackends[id]; {
		case backend.Node == "": // the lease of the owner node has just ended
		case !known:
			events.info(backend.App, "Backend %s connected to node %s.", backend.Name, backend.Node)
		case backend.Node != previous.Node:
			events.info(backend.App, "Backend %s reconnected to node %s and kept its rooms.", backend.Name, backend.Node)
		case backend.Draining && !previous.Draining:
			events.info(backend.App, "Backend %s is draining and accepts no new rooms.", backend.Name)
		}
	}
	return events
}

func roomEvents(before, after State) (events eventList) {
	previousBackends := make(map[[2]string]uint64)
	for _, room := range before.Rooms {
		previousBackends[[2]string{room.App, room.Room}] = room.Backend
	}
	movedRooms, movedSessions := make(map[uint64]int), make(map[uint64]int)
	for _, room := range after.Rooms {
		if previous, known := previousBackends[[2]string{room.App, room.Room}]; known && previous != room.Backend {
			movedRooms[room.Backend]++
			movedSessions[room.Backend] += room.Sessions
		}
	}
	for id, rooms := range movedRooms {
		if backend, ok := after.AllBackends[id]; ok {
			events.info(backend.App, "%s with %s moved to backend %s.", countOf(rooms, "room"), countOf(movedSessions[id], "session"), backend.Name)
		}
	}
	return events
}

func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

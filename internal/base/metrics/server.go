package metrics

import (
	"sync/atomic"
	"time"
)

// Node has the gauges of the process as a whole: whether the node is draining, and how far its clock is from those of its peers.
type Node struct {
	Draining    bool          `draining:"1 while this node is drained or stops, otherwise 0."`
	ClockOffset time.Duration `clock_offset_seconds:"How far this node's clock is ahead of the median of its peers; negative if behind."`
}

// DataDir has the free space and the size of the file system that holds a node's data directory.
type DataDir struct {
	Free uint64 `data_dir_free_bytes:"Free space in the file system of --data-dir, on Linux and macOS."`
	Size uint64 `data_dir_size_bytes:"Size of the file system of --data-dir, on Linux and macOS."`
}

// Buffers has the bytes of the memory budget that are in use, and counts the connections that were closed because it was exhausted.
type Buffers struct {
	Used int64  `buffer_bytes:"Bytes of --buffer-memory in use."`
	Cuts uint64 `buffer_cuts_total:"Connections closed because --buffer-memory was exhausted."`
}

// Certificates has the expiry of each of a node's certificates, and the number of names in --acme-domain that lack one.
type Certificates struct {
	Missing int              `certificates_missing:"Names in --acme-domain for which this node has no certificate."`
	Expiry  map[string]int64 `certificate_expiry_timestamp_seconds:"Expiry of each certificate in Unix time, labeled with its first name." labels:"name"`
}

// CertificateFiles counts the successful and the failed reloads of --tls-cert.
type CertificateFiles struct {
	Reloads uint64 `certificate_reloads_total:"Reloads of changed certificate files, by result." labels:"result=done"`
	Failed  uint64 `labels:"result=failed"`
}

// ACME counts this node's successful and failed orders of certificates from the ACME server.
type ACME struct {
	Ordered atomic.Uint64 `certificate_orders_total:"Certificates ordered from the ACME server by this node, by result." labels:"result=done"`
	Failed  atomic.Uint64 `labels:"result=failed"`
}

// OTLP counts the failed requests and the dropped events of the export to --otlp-endpoint.
type OTLP struct {
	Failures atomic.Uint64 `otlp_failures_total:"Failed requests to --otlp-endpoint."`
	Dropped  atomic.Uint64 `otlp_events_dropped_total:"Events dropped because the queue for --otlp-endpoint was full or a request failed."`
}

// Scaling has one app's demand for backends in the whole cluster: the backends that it needs, its rooms, its capacity, the sessions and
// creates that wait, and its failed backends. It has the label "app".
type Scaling struct {
	WantedBackends int `scaling_wanted_backends:"Backends that each app needs. Every node reports the whole cluster."`
	Rooms          int `scaling_rooms:"Rooms on each app's live backends, in the whole cluster."`
	Capacity       int `scaling_capacity:"Capacity of each app's backends that take new rooms, in the whole cluster."`
	Waiting        int `scaling_waiting:"Sessions and creates that wait for a backend of each app, in the whole cluster."`
	FailedBackends int `scaling_failed_backends:"Backends of each app that report a failure, such as that of their store, in the whole cluster."`
}

// CrashingRoom is 1 for a room that has crashed or blocked backends in the last 10 minutes. It has the labels "app", "room" and "handler".
type CrashingRoom struct {
	Found bool `crashing_room:"1 for each room whose handler has crashed or blocked backends in the last 10 minutes and has passed no try since, or is still refused, up to 10 for each app."`
}

// AppHealth is the cluster's judgment of one app, which is the same on every node. It has the label "app".
type AppHealth struct {
	Playable     bool           `app_playable:"1 if the app's players can play, as its health URL says. The same on every node."`
	Problems     map[string]int `app_problem:"1 for each problem that trunkline problems lists for the app, by code. The same on every node." labels:"code"`
	ScaledToZero bool           `app_scaled_to_zero:"1 if the app has no backend, none is known to have crashed last, and no client has waited for one in the last 2 minutes."`
}

// BrokenRooms counts the failing and hung rooms on this node's backends. It has the label "app".
type BrokenRooms struct {
	Failing map[string]int `failing_rooms:"Rooms that keep failing on each app's backends at this node, by function. Functions beyond 10 per app count as other." labels:"function"`
	Hung    map[string]int `hung_rooms:"Rooms blocked by a slow function on each app's backends at this node, by function. Functions beyond 10 per app count as other." labels:"function"`
}

// RoomProcesses counts the starts, failed starts and crashes of rooms' processes on the agents at this node, and the refusals by full
// agents. It has totals, and the failures and refusals of the last 10 minutes. It has the label "app".
type RoomProcesses struct {
	Starts       uint64 `room_process_starts_total:"Processes of rooms that have become ready, on the agents of each app at this node."`
	FailedStarts uint64 `room_process_failed_starts_total:"Processes of rooms that have failed before they were ready."`
	Crashes      uint64 `room_process_crashes_total:"Processes of rooms that have failed after they were ready."`
	Refusals     uint64 `agent_full_refusals_total:"Joins, requests and creates that an agent has refused, because it runs --max-rooms processes."`

	RecentFailedStarts map[string]int `room_process_recent_failed_starts:"Failed starts in the last 10 minutes, by reason, such as the exit status. Each app has up to 5 reasons." labels:"reason"`
	RecentAgentFaults  map[string]int `room_process_recent_agent_faults:"Failed starts in the last 10 minutes whose rooms have then started on another agent, by reason." labels:"reason"`
	RecentCrashes      map[string]int `room_process_recent_crashes:"Crashes of rooms' processes in the last 10 minutes, by reason. Each app has up to 5 reasons." labels:"reason"`
	RecentRefusals     int            `agent_full_recent_refusals:"Refusals by full agents in the last 10 minutes."`
}

// Webhook counts the delivered, dropped and queued events of one app's webhook, and its failed requests. It has the label "app".
type Webhook struct {
	Delivered uint64 `webhook_events_total:"Events for each app's webhook, by result: delivered or dropped." labels:"result=delivered"`
	Dropped   uint64 `labels:"result=dropped"`
	Failures  uint64 `webhook_failures_total:"Failed requests to each app's webhook."`
	Queued    int    `webhook_queued:"Events queued for each app's webhook."`
}

// UsageFile has the size of the file that records usage, and counts its dropped events and failed writes. The metrics of usage itself are
// the rows of admin.Metrics.
type UsageFile struct {
	Bytes         int64  `usage_file_bytes:"Bytes of --usage-size in use."`
	DroppedEvents uint64 `usage_events_dropped_total:"Events not recorded because too many were waiting to be written."`
	FailedWrites  uint64 `usage_writes_failed_total:"Failed writes to the usage file."`
}

// UsagePackets counts the packets sent to clients, and those that were lost. It has the labels of the usage metric "loss".
type UsagePackets struct {
	Out  uint64 `usage_packets_out_total:"Packets sent to clients."`
	Lost uint64 `usage_packets_lost_total:"Packets to clients that were lost."`
}

// Scrape counts the samples that the last scrape of the metrics has omitted, by reason.
type Scrape struct {
	Refused map[string]int `metrics_refused:"Samples omitted from the last scrape, by reason." labels:"reason"`
}

// Wakes counts the leader's successful and failed attempts to load rooms for their alarms, and measures how late the rooms were loaded.
type Wakes struct {
	Loaded   atomic.Uint64 `alarm_wakes_total:"Attempts of this node, as leader, to load a room for its alarm, by result." labels:"result=loaded"`
	Failed   atomic.Uint64 `labels:"result=failed"`
	Lateness Histogram     `alarm_wake_lateness_seconds:"Time from a released room's alarm until the room is loaded, or 0 if it was loaded before."`
}

// WaitingWakes counts the rooms that the leader cannot load for their alarms, either for lack of a backend or after a failure.
type WaitingWakes struct {
	NoBackend int `alarm_rooms_waiting:"Rooms that the leader cannot load for their alarm, by reason. Other nodes report 0." labels:"reason=no_backend"`
	Failed    int `labels:"reason=failed"`
}

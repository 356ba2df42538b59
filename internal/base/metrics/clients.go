package metrics

import "sync/atomic"

// Clients has the metrics of client connections on all transports: how many are open, have joined, were refused or have ended, the number
// and duration of their HTTP requests to rooms, and their panics, throttling, pings and dropped messages.
type Clients struct {
	HalfOpen    atomic.Int64  `client_half_open:"Connections that have not sent a complete request yet."`
	Sockets     atomic.Int64  `client_sockets:"Open client connections, including those outside a room."`
	Sessions    Tally         `client_connections:"Clients currently in a room, by transport." labels:"transport"`
	Joined      Tally         `client_joined_total:"Clients that joined a room, by protocol revision." labels:"revision"`
	Closed      Tally         `client_closed_total:"Closed client connections, by reason." labels:"reason"`
	Refused     Tally         `client_refused_total:"Rejected client connections, by reason." labels:"limit"`
	Failed      Tally         `client_handshake_failed_total:"Connections closed before the client requested a room, by reason." labels:"reason"`
	Requests    Tally         `client_requests_total:"HTTP requests to rooms, by status class. It is none if the client left first." labels:"status"`
	RequestTime Histogram     `client_request_seconds:"Time from an HTTP request to a room until its response begins."`
	Panics      atomic.Uint64 `client_panics_total:"Panics recovered while serving a client."`
	Throttled   atomic.Uint64 `client_paced_total:"Pauses in reading from a client because it reached its rate limit."`
	Pings       atomic.Uint64 `client_pings_total:"Pings sent to idle clients."`
	DroppedFull atomic.Uint64 `client_dropped_total:"Unreliable messages dropped because of a full queue or reordering, by reason." labels:"reason=full"`
	DroppedLate atomic.Uint64 `labels:"reason=late"`
}

// Load has the gauges of whether the node is busy or overloaded, and of how many handshakes, logins and held clients wait for a slot.
type Load struct {
	Busy       bool `busy:"1 while the node postpones usage records and measurements, because input waits for a processor."`
	Overloaded bool `overloaded:"1 while the node is overloaded, and refuses new clients."`
	Waiting    int  `admission_waiting:"Handshakes, logins and held clients that wait for a slot."`
}

// Delays has the histogram of how long input waits for a processor, from which the node derives its Load.
type Delays struct {
	Input Histogram `input_delay_seconds:"Time that input waits for a processor, sampled ten times a second."`
}

// QUIC counts the QUIC port's unfinished handshakes, Retry packets, rejected connections and dropped datagrams.
type QUIC struct {
	HalfOpen       atomic.Int64  `quic_half_open:"QUIC connections with an unfinished handshake."`
	Retries        atomic.Uint64 `quic_retries_total:"QUIC Retry packets sent to validate client addresses."`
	Refused        atomic.Uint64 `quic_refused_total:"QUIC connections that were rejected, by reason." labels:"reason=half_open"`
	StreamTimeouts atomic.Uint64 `labels:"reason=silent"`
	Dropped        atomic.Uint64 `quic_datagrams_dropped_total:"Datagrams dropped because a client's send queue was full."`
}

// UDP counts the DTLS port's unfinished, failed and evicted handshakes, and its retransmitted datagrams.
type UDP struct {
	HalfOpen    atomic.Int64  `udp_half_open:"DTLS handshakes in progress."`
	Failed      atomic.Uint64 `udp_handshakes_failed_total:"DTLS handshakes that failed or timed out."`
	Evicted     atomic.Uint64 `udp_handshakes_evicted_total:"DTLS handshakes evicted because too many were in progress."`
	Retransmits atomic.Uint64 `udp_datagrams_repeated_total:"Datagrams retransmitted to UDP clients."`
}

// API counts the public HTTP API's panics, the logins that were rate-limited or that an overloaded store did not keep, the creates that
// were answered from the idempotency cache, and the keys in that cache.
type API struct {
	Panics          atomic.Uint64 `http_panics_total:"Panics recovered while serving an HTTP request."`
	LoginsLimited   atomic.Uint64 `logins_limited_total:"Logins rejected by --limit-logins-per-ip."`
	LoginsNotStored atomic.Uint64 `logins_not_kept_total:"Successful logins that were not stored because the store was overloaded."`
	CreatesReplayed atomic.Uint64 `create_replayed_total:"Create requests served from the idempotency cache."`
	IdempotencyKeys atomic.Int64  `idempotency_keys:"Idempotency keys in memory."`
}

// Responses counts the responses of the public HTTP API. It has the labels "endpoint" and "status".
type Responses struct {
	Count atomic.Uint64 `http_requests_total:"HTTP requests by endpoint and status."`
}

// Tokens counts the tokens that a node signs and rejects, and the hits, misses and entries of its cache of valid tokens.
type Tokens struct {
	Minted  atomic.Uint64 `tokens_minted_total:"Tokens signed."`
	Hits    atomic.Uint64 `token_cache_hits_total:"Tokens found in the cache of valid tokens."`
	Misses  atomic.Uint64 `token_cache_misses_total:"Tokens whose signature had to be checked."`
	Cached  atomic.Int64  `token_cache_entries:"Tokens in the cache."`
	Refused Tally         `tokens_refused_total:"Tokens rejected, by reason." labels:"reason"`
}

// Providers counts the logins by result, the identity providers whose keys are in memory, and the requests for those keys.
type Providers struct {
	Done          atomic.Uint64 `logins_total:"Logins by result." labels:"outcome=done"`
	Disabled      atomic.Uint64 `labels:"outcome=disabled"`
	Refused       atomic.Uint64 `labels:"outcome=refused"`
	Unavailable   atomic.Uint64 `labels:"outcome=unavailable"`
	Issuers       atomic.Int64  `login_issuers:"Identity providers whose keys are in memory."`
	Fetches       atomic.Uint64 `login_key_fetches_total:"Requests for an identity provider's keys."`
	FetchFailures atomic.Uint64 `login_key_fetches_failed_total:"Requests for an identity provider's keys that failed."`
}

// LoginStore counts the logins that the login store has queued, written, refused, removed or imported, and its failed writes.
type LoginStore struct {
	Queued   atomic.Int64  `login_store_queued:"Logins waiting to be written."`
	Written  atomic.Uint64 `login_store_written_total:"Logins written."`
	Refused  atomic.Uint64 `login_store_refused_total:"Logins not stored because too many were waiting to be written."`
	Failed   atomic.Uint64 `login_store_write_failures_total:"Batches of logins that could not be written."`
	Removed  atomic.Uint64 `login_store_removed_total:"Logins deleted after --login-retention or --nickname-retention."`
	Imported atomic.Uint64 `login_store_imported_total:"Logins copied from other nodes."`
}

// LoginStoreState has the values that the login store reads for each scrape: how full it is, how many logins it has evicted, and how many
// of its requests to other nodes have failed.
type LoginStoreState struct {
	UsedRatio  float64 `login_store_used_ratio:"Used share of the login store's limit. At 1, the oldest logins are dropped."`
	Evicted    uint64  `login_store_evicted_total:"Logins dropped because the login store was full."`
	AsksFailed uint64  `login_store_asks_failed_total:"Failed requests to the login stores of other nodes."`
}

// DNS counts the name server's queries, responses, rate-limited responses and choices of a region, and the nodes that it may answer with.
type DNS struct {
	UDP        atomic.Uint64 `dns_queries_total:"DNS queries, by transport." labels:"transport=udp"`
	TCP        atomic.Uint64 `labels:"transport=tcp"`
	Answers    Tally         `dns_answers_total:"DNS responses, by response code." labels:"code"`
	Truncated  atomic.Uint64 `dns_limited_total:"DNS responses dropped or truncated by the rate limit." labels:"action=truncated"`
	Dropped    atomic.Uint64 `labels:"action=dropped"`
	Choices    Tally         `dns_choices_total:"DNS responses that selected a region, by selection method." labels:"by"`
	ReadyNodes atomic.Int64  `dns_ready_nodes:"Nodes eligible for DNS responses."`
}

// MeasuredNetworks counts the client networks that one region has measured. It has the label "region".
type MeasuredNetworks struct {
	Count int `measured_networks:"Client networks with a known round-trip time, by measuring region."`
}

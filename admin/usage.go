package admin

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Usage is the response to GET /v1/usage. It has series of metrics with one value for each step of time, and the spans for which a
// node's records are missing.
type Usage struct {
	Step   string      `json:"step"`
	Times  []time.Time `json:"times"` // the start of each step, in UTC
	Series []Series    `json:"series"`
	Silent []Silence   `json:"silent"` // the values of these spans lack a node's share
}

// Series holds one statistic of a metric, with one value for each of Usage.Times and a total for the whole range. A nil value is
// unknown, or had no measurement.
type Series struct {
	Metric string     `json:"metric"`
	Label  string     `json:"label,omitempty"` // the value of UsageQuery.By, such as the name of a region
	Fault  string     `json:"fault,omitempty"` // as in Disconnect; set if the label is a reason
	Stat   string     `json:"stat"`            // "peak", "sum", "p50", "p99", "ratio" or "distinct"
	Unit   string     `json:"unit"`            // "count", "bytes", "milliseconds" or "percent"
	Values []*float64 `json:"values"`
	Total  *float64   `json:"total"` // the same statistic for the whole range
}

// Silence is a span for which a node's records are missing, because the node had failed or does not respond.
type Silence struct {
	NodeID string    `json:"nodeId"`
	Region string    `json:"region"`
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
}

// These are the values of Usage.Step, the time that one value of a series covers. Longer steps are kept for longer.
const (
	StepMinute = "minute" // kept for 48 hours
	StepHour   = "hour"   // kept for 90 days
	StepDay    = "day"    // kept for 2 years; a day starts at midnight UTC
)

// Metric describes a metric that GET /v1/usage offers: its name, unit and help text, and the statistics and groupings that it allows.
type Metric struct {
	Name, Unit string
	Stats      []string
	By         []string // the values of UsageQuery.By besides "region" and "node"
	Daily      bool     // whether the metric requires StepDay
	Help       string
}

// Metrics returns the name, unit, statistics, groupings and help text of each metric that GET /v1/usage offers.
func Metrics() []Metric {
	peak := []string{"peak"}
	sum := []string{"sum"}
	ratio := []string{"ratio"}
	distinct := []string{"distinct"}
	percentiles := []string{"p50", "p99"}

	backend := []string{"backend"}
	both := []string{"transport", "backend"}

	return []Metric{
		{"players", "count", peak, both, false, "Open sessions."},
		{"rooms", "count", peak, backend, false, "Rooms that have a backend."},
		{"backends", "count", peak, backend, false, "Attached backends."},
		{"joins", "count", sum, both, false, "New sessions."},
		{"resumes", "count", sum, both, false, "Sessions that continued on a new connection."},
		{"bytes_in", "bytes", sum, both, false, "Bytes received from clients, including TLS."},
		{"bytes_out", "bytes", sum, both, false, "Bytes sent to clients, including TLS."},
		{"join_time", "milliseconds", percentiles, []string{"transport", "part"}, false, "Time from accepting a connection until its client has joined."},
		{"rtt", "milliseconds", percentiles, []string{"transport"}, false, "Round trip between a client and its node."},
		{"loss", "percent", ratio, []string{"transport"}, false, "Share of the packets to clients that were lost."},
		{"ends", "count", sum, []string{"transport", "reason", "fault"}, false, "Ended connections."},
		{"refusals", "count", sum, []string{"transport", "reason", "fault"}, false, "Refused joins."},
		{"moves", "count", sum, backend, false, "Sessions that stayed connected while their room changed its backend."},
		{"failover_gap", "milliseconds", percentiles, backend, false, "Time that a session waited for another backend, after a node had noticed the failure."},
		{"requests", "count", sum, []string{"status"}, false, "HTTP requests to rooms. Their status is a class, such as 2xx."},
		{"request_time", "milliseconds", percentiles, nil, false, "Time from an HTTP request to a room until its response begins."},
		{"tunnel_rtt", "milliseconds", percentiles, backend, false, "Round trip between a backend and its owner node."},
		{"tunnel_queue", "bytes", peak, backend, false, "Bytes that wait for a backend to read them."},
		{"users", "count", distinct, nil, true, "Different users."},
		{"newcomers", "count", distinct, nil, true, "Users who were seen on no earlier day."},
		{"returning", "count", distinct, nil, true, "Users who were also seen on an earlier day."},
		{"retention_1", "percent", ratio, nil, true, "Share of a day's newcomers who played again one day later."},
		{"retention_7", "percent", ratio, nil, true, "Share of a day's newcomers who played again 7 days later."},
		{"retention_30", "percent", ratio, nil, true, "Share of a day's newcomers who played again 30 days later."},
	}
}

// UsageQuery holds the parameters of GET /v1/usage: the app, the metrics, their grouping, the range of time and the step.
type UsageQuery struct {
	App      string    // app ID; empty for the sum of all apps
	Metrics  []string  // ?metric=, separated by commas; default: players and joins
	By       string    // splits each metric into one series per label
	From, To time.Time // RFC 3339; default: the last hour, or the last 30 days with StepDay
	Step     string    // default: StepDay for a daily metric, and otherwise the finest kept step with at most 750 values
}

// Values returns the query as URL parameters, and omits its empty fields.
func (q UsageQuery) Values() url.Values {
	return rangeValues(q.From, q.To, map[string]string{"app": q.App, "metric": strings.Join(q.Metrics, ","), "by": q.By, "step": q.Step})
}

func rangeValues(from, to time.Time, parameters map[string]string) url.Values {
	values := queryOf(parameters)
	for name, t := range map[string]time.Time{"from": from, "to": to} {
		if !t.IsZero() {
			values.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return values
}

// Usage returns the whole cluster's usage metrics that q selects, as series over time.
func (c *Client) Usage(ctx context.Context, q UsageQuery) (u Usage, err error) {
	return u, c.do(ctx, http.MethodGet, "/v1/usage", q.Values(), nil, &u)
}

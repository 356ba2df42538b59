package dns

import (
	"sync/atomic"

	"github.com/miekg/dns"
)

type counts struct {
	udp, tcp           atomic.Uint64
	codes              [dns.RcodeBadVers + 1]atomic.Uint64
	truncated, dropped atomic.Uint64 // rate-limited queries, by the action taken
	choices            [numReasons]atomic.Uint64
}

// Queries returns the number of queries since the start.
func (s *Server) Queries() uint64 { return s.counts.udp.Load() + s.counts.tcp.Load() }

// Collect emits the server's counters.
func (s *Server) Collect(emit func(name string, value float64, labels ...string)) {
	c := &s.counts
	emit("dns_queries_total", float64(c.udp.Load()), "transport", "udp")
	emit("dns_queries_total", float64(c.tcp.Load()), "transport", "tcp")
	for code := range c.codes {
		if n := c.codes[code].Load(); n > 0 {
			emit("dns_answers_total", float64(n), "code", dns.RcodeToString[code])
		}
	}
	emit("dns_limited_total", float64(c.truncated.Load()), "action", "truncated")
	emit("dns_limited_total", float64(c.dropped.Load()), "action", "dropped")
	for by := range c.choices {
		emit("dns_choices_total", float64(c.choices[by].Load()), "by", reason(by).String())
	}
	emit("dns_ready_nodes", float64(s.currentView().readyCount))
}

package client

import "time"

var statusClasses = [...]string{"none", "1xx", "2xx", "3xx", "4xx", "5xx", "6xx", "7xx", "8xx", "9xx"}

// count records an HTTP request when its response begins, or with status 0 when its client has left first. Upgrades count as joins.
func (r *request) count(status int) {
	s, class := r.srv, statusClasses[status/100]
	s.counters.Requests.Add(class, 1)
	if r.join.App.IsZero() { // the request has failed before its app was known
		return
	}
	waited := time.Since(r.admittedAt)
	s.counters.RequestTime.Observe(waited)
	if s.deps.OnRequest != nil {
		s.deps.OnRequest(r.join.App, class, waited)
	}
}

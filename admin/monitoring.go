package admin

import "net/http"

// monitoringHandler serves Config.MetricsListeners. It needs no token, so it has its own routes, and ignores the query: ?verbose
// would reveal details, and ?node= would reach other nodes.
func (s *Server) monitoringHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", s.metricsHandler())
	mux.Handle("GET /livez", plainTextHandler(http.StatusOK, "ok"))
	mux.HandleFunc("GET /readyz", s.serveReadyz)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer s.recoverPanic(w, r)
		w.Header().Set("Cache-Control", "no-store")
		plain := r.Clone(r.Context())
		plain.URL.RawQuery = ""
		mux.ServeHTTP(w, plain)
	})
}

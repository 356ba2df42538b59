package admin

import (
	"math"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Emit reports one sample. The name omits the trunkline_ prefix, and labels alternate between key and value. Names that end
// in _total are counters. Samples named NAME_bucket and NAME_sum form a histogram. All other names are gauges.
type Emit = func(name string, value float64, labels ...string)

const metricPrefix = "trunkline_"

// Limits on the number of series in one scrape.
const (
	maxSeries        = 20_000
	maxSeriesPerName = 500
)

// forbiddenLabels lists the labels that are rejected because they would create one series per user, room or connection.
var forbiddenLabels = []string{"user", "user_id", "room_id", "room", "session", "conn", "token"}

// collector adapts Config.Collect to Prometheus.
type collector func(Emit)

func metricsHandler(version string, collect collector) http.Handler {
	reg := prometheus.NewRegistry()
	build := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        metricPrefix + "build_info",
		Help:        "Always 1. The labels identify the build.",
		ConstLabels: prometheus.Labels{"version": version, "go": runtime.Version()},
	}, func() float64 { return 1 })
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), build, collect)
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{
		ErrorHandling:       promhttp.ContinueOnError,
		MaxRequestsInFlight: maxScrapes,
	})
}

// Describe sends no descriptors, so the registry accepts any metric from this collector.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the current samples, and the number of rejected samples by reason.
func (c collector) Collect(out chan<- prometheus.Metric) {
	var labels, repeated, excess float64
	seen, perName := make(map[string]struct{}), make(map[string]int)
	found := make(histograms)
	c(func(name string, value float64, pairs ...string) {
		if found.add(name, value, pairs) {
			return
		}
		metric, key, ok := newMetric(name, value, pairs)
		if !ok {
			labels++
			return
		}
		if _, duplicate := seen[key]; duplicate {
			repeated++
			return
		}
		if len(seen) >= maxSeries || perName[name] >= maxSeriesPerName {
			excess++
			return
		}
		seen[key] = struct{}{}
		perName[name]++
		out <- metric
	})
	for name, h := range found {
		out <- prometheus.MustNewConstHistogram(prometheus.NewDesc(metricPrefix+name, helpText(name), nil, nil), h.count, h.sum, h.buckets)
	}
	for reason, n := range map[string]float64{"labels": labels, "repeated": repeated, "excess": excess} {
		metric, _, _ := newMetric("metrics_refused", n, []string{"reason", reason})
		out <- metric
	}
}

// newMetric converts a sample to a metric and a key that identifies its series. It rejects unpaired, duplicate and
// forbidden labels.
func newMetric(name string, value float64, pairs []string) (prometheus.Metric, string, bool) {
	if len(pairs)%2 != 0 {
		return nil, "", false
	}
	names, values := make([]string, 0, len(pairs)/2), make([]string, 0, len(pairs)/2)
	for i := 0; i < len(pairs); i += 2 {
		if slices.Contains(forbiddenLabels, pairs[i]) || slices.Contains(names, pairs[i]) {
			return nil, "", false
		}
		names, values = append(names, pairs[i]), append(values, strings.ToValidUTF8(pairs[i+1], "?"))
	}
	kind := prometheus.GaugeValue
	if strings.HasSuffix(name, "_total") {
		kind = prometheus.CounterValue
	}
	desc := prometheus.NewDesc(metricPrefix+name, helpText(name), names, nil)
	metric, err := prometheus.NewConstMetric(desc, kind, value, values...)
	return metric, name + "\xff" + strings.Join(pairs, "\xff"), err == nil
}

// histograms holds the histograms of one scrape, keyed by metric name without the _bucket or _sum suffix.
type histograms map[string]*histogram

type histogram struct {
	buckets map[float64]uint64
	count   uint64
	sum     float64
}

// add records a sample if it belongs to a histogram, and reports whether it did. A histogram's NAME_bucket samples must come
// before its NAME_sum sample.
func (h histograms) add(name string, value float64, pairs []string) bool {
	if base, ok := strings.CutSuffix(name, "_sum"); ok && h[base] != nil {
		h[base].sum = value
		return true
	}
	base, ok := strings.CutSuffix(name, "_bucket")
	if !ok || len(pairs) != 2 || pairs[0] != "le" {
		return false
	}
	bound, err := strconv.ParseFloat(pairs[1], 64)
	if err != nil {
		return false
	}
	if h[base] == nil {
		h[base] = &histogram{buckets: make(map[float64]uint64)}
	}
	if math.IsInf(bound, 1) {
		h[base].count = uint64(value)
	} else {
		h[base].buckets[bound] = uint64(value)
	}
	return true
}

package pgserve

import "github.com/prometheus/client_golang/prometheus"

// metrics is the prometheus.Collector of a server.
type metrics struct {
	of        *server
	open      *prometheus.Desc
	refused   *prometheus.CounterVec // sqlstate
	failed    *prometheus.CounterVec // class
	seconds   prometheus.Histogram
	slowTotal prometheus.Counter
}

func newMetrics(s *server) *metrics {
	labels := prometheus.Labels{"pipeline": s.cfg.Pipeline}
	counter := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels}
	}
	return &metrics{
		of:   s,
		open: prometheus.NewDesc("tridentd_pg_sessions", "Sessions of PostgreSQL clients, by state.", []string{"state"}, labels),
		refused: prometheus.NewCounterVec(counter("tridentd_pg_logins_refused_total",
			"Logins of PostgreSQL clients that were refused, by SQLSTATE."), []string{"sqlstate"}),
		failed: prometheus.NewCounterVec(counter("tridentd_pg_errors_total",
			"Errors sent to PostgreSQL clients, by the class of their SQLSTATE."), []string{"class"}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "tridentd_pg_statement_seconds", Help: "Time of the statements of PostgreSQL clients.", ConstLabels: labels,
			Buckets: prometheus.ExponentialBuckets(0.0001, 10, 7),
		}),
		slowTotal: prometheus.NewCounter(counter("tridentd_pg_slow_statements_total",
			"Statements of PostgreSQL clients that took a second or more.")),
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- m.open
	for _, c := range m.counted() {
		c.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	counts := map[string]float64{}
	for _, ses := range m.of.listSessions() {
		counts[ses.State]++
	}
	for _, state := range []string{stateActive, stateIdle, stateInTransaction, stateAborted} {
		ch <- prometheus.MustNewConstMetric(m.open, prometheus.GaugeValue, counts[state], state)
	}
	for _, c := range m.counted() {
		c.Collect(ch)
	}
}

func (m *metrics) counted() []prometheus.Collector {
	return []prometheus.Collector{m.refused, m.failed, m.seconds, m.slowTotal}
}

package run

import (
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Metrics is the Prometheus collector of one pipeline; engine.Metrics documents it. It counts events as an Observer,
// and derives the other metrics from a Status at collection time.
type Metrics struct {
	attempts  prometheus.Counter
	failures  *prometheus.CounterVec // kind, code
	batches   prometheus.Counter
	checked   prometheus.Counter
	putOff    prometheus.Counter
	seconds   *prometheus.HistogramVec // phase
	records   *prometheus.CounterVec   // source
	bytes     *prometheus.CounterVec   // source
	writes    *prometheus.CounterVec   // state
	rejected  *prometheus.CounterVec   // reason
	dead      prometheus.Counter
	committed prometheus.Gauge

	// The children of seconds and rejected, resolved once.
	phase  struct{ plan, read, process, commit prometheus.Observer }
	reason struct{ bad, late, future prometheus.Counter }

	sampled *statusMetrics
	status  func() Status
	run     *Supervisor // nil without a run
}

var (
	_ prometheus.Collector = (*Metrics)(nil)
	_ Observer             = (*Metrics)(nil)
)

// NewMetrics returns a collector that calls status at each collection.
func NewMetrics(pipeline string, status func() Status) *Metrics {
	labels := prometheus.Labels{"pipeline": pipeline}
	counter := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Namespace: "tridentd", Name: name, Help: help, ConstLabels: labels}
	}
	m := &Metrics{
		status: status, sampled: newStatusMetrics(labels),
		attempts: prometheus.NewCounter(counter("attempts_total",
			"Batch attempts, including retries.")),
		failures: prometheus.NewCounterVec(counter("attempts_failed_total",
			"Failed batch attempts, by error kind and code."), []string{"kind", "code"}),
		batches: prometheus.NewCounter(counter("batches_total", "Batches committed since the process started.")),
		checked: prometheus.NewCounter(counter("batches_checked_total",
			"Batches that were computed twice with equal results (run --check-determinism).")),
		putOff: prometheus.NewCounter(counter("batches_put_off_total",
			"Batches that waited for an earlier one to commit, as memory was short (memory_limit) "+
				"or their changes large (batch.max_bytes), or for the compaction of the store.")),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "tridentd", Name: "batch_seconds", ConstLabels: labels,
			Help:    "Seconds that committed batches spent in each phase: plan, read, process, commit.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 17), // 0.5 ms to 33 s
		}, []string{"phase"}),
		records: prometheus.NewCounterVec(counter("records_total",
			"Records in committed batches."), []string{"source"}),
		bytes: prometheus.NewCounterVec(counter("bytes_total",
			"Bytes of keys, values and header values in committed batches."), []string{"source"}),
		writes: prometheus.NewCounterVec(counter("state_writes_total",
			"Keys written to a state by committed batches."), []string{"state"}),
		rejected: prometheus.NewCounterVec(counter("rows_rejected_total",
			"Rejected rows: bad, late, or too far in the future."), []string{"reason"}),
		dead: prometheus.NewCounter(counter("dead_letters_total",
			"Rejected rows of committed batches that became dead letters.")),
		committed: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "tridentd", Name: "committed_txid", ConstLabels: labels, Help: "The last committed txid.",
		}),
	}
	phase := func(name string) prometheus.Observer { return m.seconds.WithLabelValues(name) }
	m.phase.plan, m.phase.read = phase("plan"), phase("read")
	m.phase.process, m.phase.commit = phase("process"), phase("commit")
	reason := m.rejected.WithLabelValues
	m.reason.bad = reason("bad")
	m.reason.late = reason("late")
	m.reason.future = reason("future")
	return m
}

// Resumed implements Observer.
func (m *Metrics) Resumed(txid batch.Txid) { m.committed.Set(float64(txid)) }

// Begun implements Observer.
func (m *Metrics) Begun(batch.Txid, batch.Attempt) { m.attempts.Inc() }

// Failed implements Observer.
func (m *Metrics) Failed(err error) {
	m.failures.WithLabelValues(batch.KindOf(err).String(), string(batch.CodeOf(err))).Inc()
}

// Committed implements Observer.
func (m *Metrics) Committed(e *txstate.Entry) {
	m.batches.Inc()
	m.committed.Set(float64(e.Txid))
	m.phase.plan.Observe(e.Took.Plan.Seconds())
	m.phase.read.Observe(e.Took.Read.Seconds())
	m.phase.process.Observe(e.Took.Process.Seconds())
	m.phase.commit.Observe(e.Took.Commit.Seconds())
	for i := range e.Ranges {
		r := &e.Ranges[i]
		m.records.WithLabelValues(r.Source).Add(float64(r.Records))
		m.bytes.WithLabelValues(r.Source).Add(float64(r.Bytes))
	}
	if m.run == nil { // a run calls written instead
		for _, s := range e.States {
			m.writes.WithLabelValues(s.State).Add(float64(s.Writes))
		}
	}
	m.reason.bad.Add(float64(e.Counts.Rejected))
	m.reason.late.Add(float64(e.Counts.Late))
	m.reason.future.Add(float64(e.Counts.Future))
	m.dead.Add(float64(e.Counts.Dead))
}

// written counts the write sets of a committed batch. Unlike its ledger entry, they include the private states.
func (m *Metrics) written(sets []*state.WriteSet) {
	for _, s := range sets {
		m.writes.WithLabelValues(s.State).Add(float64(s.Writes))
	}
}

// reloaded removes the series of the sources and states that a reload has removed. Each edit of a query gives its
// operators new names, so they would pile up.
func (m *Metrics) reloaded(was, is *plan.Plan) {
	for _, old := range was.Sources {
		if !slices.ContainsFunc(is.Sources, func(s *plan.Source) bool { return s.ID == old.ID }) {
			m.records.DeleteLabelValues(old.ID)
			m.bytes.DeleteLabelValues(old.ID)
		}
	}
	stays := definition.Holds(compute.SchemasOf(is))
	for _, old := range definition.Of(was).States {
		if !stays(old.Schema.Name) {
			m.writes.DeleteLabelValues(old.Schema.Name)
		}
	}
}

func (m *Metrics) counted() []prometheus.Collector {
	return []prometheus.Collector{
		m.attempts, m.failures, m.batches, m.checked, m.putOff, m.seconds,
		m.records, m.bytes, m.writes, m.rejected, m.dead, m.committed,
	}
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range m.counted() {
		c.Describe(ch)
	}
	for _, d := range m.sampled.all {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	st := m.status()
	if st.Role == Standby && st.Txid > 0 { // it commits nothing, but may follow the journal
		m.committed.Set(float64(st.Txid))
	}
	for _, c := range m.counted() {
		c.Collect(ch)
	}
	m.sampled.collect(ch, &st)
	samples(ch).gauge(m.sampled.run.paused, truth(m.run != nil && m.run.Paused()))
	if m.run == nil {
		return
	}
	if st.Role != Standby {
		m.sampled.operators.collect(ch, m.run)
	}
	if x := m.run.health.get().term.get().exec; x != nil {
		m.sampled.collectMissingWatermarks(ch, m.run.Plan().Sources, x.Watermarks())
		m.sampled.calls.collect(ch, x.Calls())
	}
	for _, f := range m.run.notices.VanishedFields() {
		samples(ch).gauge(m.sampled.vanished, 1, f.Source, f.Path)
	}
	for _, view := range m.run.suspendedViewNames() {
		samples(ch).gauge(m.sampled.view.suspended, 1, view)
	}
	if c := m.run.Cluster(); c != nil {
		m.sampled.cluster.collect(ch, c)
	}
}

// register registers the metrics of a new run. It replaces those of an earlier run of the pipeline that has ended.
func (m *Metrics) register(pipeline string, r prometheus.Registerer) error {
	err := r.Register(m)
	if already, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if old, ok := already.ExistingCollector.(*Metrics); ok && old.run != nil && isClosed(old.run.Done()) {
			r.Unregister(old)
			err = r.Register(m)
		}
	}
	if err == nil {
		return nil
	}
	e := batch.NewError(batch.Permanent, batch.CodeConfiguration, "start",
		fmt.Errorf("its metrics can't be registered: %w", err),
		"give each concurrent run a Registerer of its own, "+
			"such as one of prometheus.WrapRegistererWith")
	e.Pipeline = pipeline
	return e
}

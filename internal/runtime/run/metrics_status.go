package run

import (
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// statusMetrics are the metrics that are derived from a Status.
type statusMetrics struct {
	all []*prometheus.Desc

	run       struct{ ready, paused, leading, epoch, inFlight, failing, lastError *prometheus.Desc }
	partition struct{ position, end, logEnd, lag, oldest, unavailable *prometheus.Desc }
	mirror    struct{ txid, failing, failures *prometheus.Desc }
	sink      struct{ txid, records, held, waiting, waitingSince *prometheus.Desc }
	ledger    struct{ first, held, base, bytes *prometheus.Desc }
	savepoint struct{ txid, age, seconds, bytes, made, failing, failures *prometheus.Desc }
	watermark struct{ time, lag, missing *prometheus.Desc }
	view      struct{ suspended, failed, rows *prometheus.Desc }
	eventTime eventTimeMetrics
	vanished  *prometheus.Desc
	database  databaseMetrics
	cluster   clusterMetrics
	operators operatorMetrics
	slow      slowMetrics
	calls     callMetrics
}

func newStatusMetrics(labels prometheus.Labels) *statusMetrics {
	m := &statusMetrics{}
	desc := func(name, help string, variable ...string) *prometheus.Desc {
		d := prometheus.NewDesc("tridentd_"+name, help, variable, labels)
		m.all = append(m.all, d)
		return d
	}
	partition := []string{"source", "topic", "partition"}

	m.run.ready = desc("ready", "1 if batches can be processed, otherwise 0 (/readyz says why).")
	m.run.paused = desc("paused", "1 while an operator has paused the pipeline.")
	m.run.leading = desc("leading",
		"1 in the process that has the pipeline's lock, 0 in one that waits for it; none without a lock.")
	m.run.epoch = desc("epoch", "The epoch of this run; each start takes a higher one.")
	m.run.inFlight = desc("batches_in_flight", "Batches begun and not yet committed.")
	m.run.failing = desc("failing", "1 if nothing has committed since the last failure.")
	m.run.lastError = desc("last_error_timestamp_seconds",
		"When the last failure of this process began, by kind and code.", "kind", "code")

	m.partition.position = desc("partition_committed_offset", "The next offset to be processed.", partition...)
	m.partition.end = desc("partition_end_offset", "The offset after the last record that can be read.", partition...)
	m.partition.logEnd = desc("partition_log_end_offset",
		"The offset after the last record, readable or held back by an open transaction.", partition...)
	m.partition.lag = desc("lag_records", "Offsets between the committed position and the end.", partition...)
	m.partition.oldest = desc("oldest_record_timestamp_seconds",
		"Timestamp of the oldest record fetched and not yet processed.", partition...)
	m.partition.unavailable = desc("partition_unavailable", "1 while the partition can't be read.", partition...)

	m.watermark.time = desc("watermark_timestamp_seconds", "The watermark of a source with event time.", "source")
	m.watermark.lag = desc("watermark_lag_seconds", "The present time minus the watermark.", "source")
	m.watermark.missing = desc("watermark_missing", "1 while a source with event time has no watermark yet.", "source")

	m.vanished = desc("field_vanished", "1 while records lack a field that the first records of the run had.", "source", "field")

	m.view.suspended = desc("view_suspended", "1 while the view is suspended, because it has run away.", "view")
	m.view.failed = desc("views_failed", "Views that cannot be read, because their query fails on a row.")
	m.view.rows = desc("view_failing_rows", "Rows that keep a view from being read; absent while it can be read.", "view")

	m.mirror.txid = desc("mirror_txid",
		"The txid up to which a mirror of the committed positions has been written.", "mirror")
	m.mirror.failing = desc("mirror_failing", "1 while something keeps a mirror from being up to date.", "mirror")
	m.mirror.failures = desc("mirror_failures_total",
		"Failures of a mirror since the process started, by code.", "mirror", "code")

	m.sink.txid = desc("sink_txid", "The last committed txid that had output for a sink.", "sink")
	m.sink.held = desc("sink_held", "1 while a sink gets no rows, and waits for its correction.", "sink")
	m.sink.records = desc("sink_records_total",
		"Records committed to a sink since the pipeline began.", "sink")
	m.sink.waiting = desc("sink_waiting_records", "Records that wait in the store for the next commit of a paced sink.", "sink")
	m.sink.waitingSince = desc("sink_waiting_since_timestamp_seconds", "When the oldest of those records began to wait.", "sink")

	m.ledger.first = desc("ledger_first_txid", "The txid of the first entry that the ledger holds.")
	m.ledger.held = desc("ledger_held", "1 while a savepoint keeps the ledger beyond its retention limits.")
	m.ledger.base = desc("ledger_base_txid",
		"The txid after which the earliest replay can begin; 0 while nothing is trimmed.")
	m.ledger.bytes = desc("ledger_bytes",
		"Disk space of the ledger and its kept changes, in bytes.")

	m.savepoint.txid = desc("savepoint_txid", "The txid of the last scheduled savepoint.")
	m.savepoint.age = desc("savepoint_age_seconds",
		"Seconds since the last scheduled savepoint contained every commit.")
	m.savepoint.seconds = desc("savepoint_duration_seconds",
		"How long the last savepoint of this process took; batches continued meanwhile.")
	m.savepoint.bytes = desc("savepoint_bytes", "The size of the last scheduled savepoint.")
	m.savepoint.made = desc("savepoints_total", "Scheduled savepoints created since the process started.")
	m.savepoint.failing = desc("savepoint_failing", "1 while a savepoint that is due can't be made.")
	m.savepoint.failures = desc("savepoint_failures_total",
		"Failed attempts to create a scheduled savepoint since the process started.")
	m.eventTime = newEventTimeMetrics(desc, partition)
	m.database = newDatabaseMetrics(desc)
	m.cluster, m.operators = newClusterMetrics(desc), newOperatorMetrics(desc)
	m.slow = newSlowMetrics(desc)
	m.calls = newCallMetrics(desc)
	return m
}

// collectMissingWatermarks sends a gauge for each source with event time: 1 if marks has no watermark for it, and
// otherwise 0.
func (m *statusMetrics) collectMissingWatermarks(out samples, sources []*plan.Source, marks []txstate.Watermark) {
	for _, s := range sources {
		if s.Time != nil {
			present := slices.ContainsFunc(marks, func(w txstate.Watermark) bool { return w.Source == s.ID })
			out.gauge(m.watermark.missing, truth(!present), s.ID)
		}
	}
}

// collect sends the samples of st. A value that is not known has no sample.
func (m *statusMetrics) collect(out samples, st *Status) {
	out.gauge(m.run.ready, truth(len(st.Reasons) == 0))
	if st.Role != Sole {
		out.gauge(m.run.leading, truth(st.Role == Leader))
	}
	out.gauge(m.run.epoch, float64(st.Epoch))
	inFlight := len(st.InFlight)
	if st.Role == Standby { // a worker lists the batches of a paused master
		inFlight = 0
	}
	out.gauge(m.run.inFlight, float64(inFlight))
	out.gauge(m.run.failing, truth(st.Failing))
	if err := st.Failure; err != nil && !st.FailureSince.IsZero() {
		out.gauge(m.run.lastError, float64(st.FailureSince.UnixMilli())/1e3,
			batch.KindOf(err).String(), string(batch.CodeOf(err)))
	}
	for i := range st.Partitions {
		p := &st.Partitions[i]
		labels := []string{p.Source, p.Topic, strconv.FormatInt(int64(p.Number), 10)}
		for _, f := range [...]struct {
			desc  *prometheus.Desc
			value int64
		}{
			{m.partition.position, p.Committed},
			{m.partition.end, p.End},
			{m.partition.logEnd, p.LogEnd},
			{m.partition.lag, p.Lag()},
		} {
			if f.value >= 0 {
				out.gauge(f.desc, float64(f.value), labels...)
			}
		}
		if !p.Oldest.IsZero() {
			out.gauge(m.partition.oldest, float64(p.Oldest.UnixMilli())/1e3, labels...)
		}
		out.gauge(m.partition.unavailable, truth(p.Err != nil), labels...)
		m.eventTime.collectPartition(out, p.EventTime, labels)
	}
	m.eventTime.collectSources(out, st.EventTimes)
	m.database.collect(out, st.Databases)
	for _, w := range st.Watermarks {
		at := float64(w.Time) / 1e9
		out.gauge(m.watermark.time, at, w.Source)
		out.gauge(m.watermark.lag, max(0, float64(time.Now().UnixNano())/1e9-at), w.Source)
	}
	m.slow.collect(out, st.Slow)
	out.gauge(m.view.failed, float64(len(st.FailedViews)))
	for _, v := range st.FailedViews {
		out.gauge(m.view.rows, float64(v.Rows), v.Name)
	}
	for i := range st.Mirrors {
		mirror := &st.Mirrors[i]
		out.gauge(m.mirror.txid, float64(mirror.Txid), mirror.Name)
		out.gauge(m.mirror.failing, truth(mirror.Err != nil), mirror.Name)
	}
	for _, s := range st.Sinks {
		out.gauge(m.sink.txid, float64(s.Txid), s.Name)
		out.gauge(m.sink.held, truth(s.Held != ""), s.Name)
		out.counter(m.sink.records, float64(s.Records), s.Name)
		out.gauge(m.sink.waiting, float64(s.Waiting), s.Name)
		if !s.WaitingSince.IsZero() {
			out.gauge(m.sink.waitingSince, float64(s.WaitingSince.Unix()), s.Name)
		}
	}
	if l := st.Ledger; l != nil {
		out.gauge(m.ledger.first, float64(l.First))
		out.gauge(m.ledger.base, float64(l.Base))
		out.gauge(m.ledger.held, truth(l.HeldFor != ""))
		out.gauge(m.ledger.bytes, float64(l.Bytes))
	}
	if s := st.Savepoints; s != nil {
		out.gauge(m.savepoint.failing, truth(s.Err != nil))
		out.counter(m.savepoint.made, float64(s.Made))
		out.counter(m.savepoint.failures, float64(s.Failures))
		if s.Name != "" {
			out.gauge(m.savepoint.txid, float64(s.Txid))
			out.gauge(m.savepoint.bytes, float64(s.Bytes))
		}
		if !s.Covered.IsZero() {
			out.gauge(m.savepoint.age, time.Since(s.Covered).Seconds())
		}
		if s.Took > 0 {
			out.gauge(m.savepoint.seconds, s.Took.Seconds())
		}
	}
	for _, mirror := range addFailures(st.Left, st.Mirrors) {
		for code, count := range mirror.Failures { // order: the registry sorts
			out.counter(m.mirror.failures, float64(count), mirror.Name, string(code))
		}
	}
}

// samples is the channel of one collection.
type samples chan<- prometheus.Metric

func (s samples) gauge(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (s samples) counter(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labels...)
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

package run

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
)

// operatorMetrics are the metrics of each source and operator.
type operatorMetrics struct {
	rowsIn, retractions, rowsOut, filtered, rejected, reads, writes, seconds, bytes, hotKey *prometheus.Desc
}

func newOperatorMetrics(desc func(name, help string, variable ...string) *prometheus.Desc) operatorMetrics {
	of := func(name, help string) *prometheus.Desc { return desc("operator_"+name, help, "kind", "operator") }
	return operatorMetrics{
		rowsIn:      of("rows_in_total", "Records that a source has read, or rows that an operator has received."),
		retractions: of("retractions_total", "Rows that an operator had received, and that were updated or deleted upstream."),
		rowsOut:     of("rows_out_total", "Records that a source has decoded, or results that an operator has emitted."),
		filtered:    of("rows_filtered_total", "Rows dropped by the filters that follow a source or an operator."),
		rejected:    of("rows_rejected_total", "Rows rejected by a source or an operator, or by the steps that follow it."),
		reads:       of("reads_total", "Keys that an operator has looked up, and scans that it has begun, in a cache or on disk."),
		writes:      of("writes_total", "Keys that an operator has written to or deleted from its states."),
		seconds:     of("seconds_total", "Elapsed time in a source or an operator, and in the steps that follow it."),
		bytes:       of("disk_bytes", "Estimated disk space of an operator's states."),
		hotKey:      of("hot_key_ratio", "Estimated fraction of an operator's recent rows that have one key, while that is large."),
	}
}

// collect sends the samples of the current term, if it has begun to run batches.
func (m *operatorMetrics) collect(out samples, s *Supervisor) {
	x := s.health.get().term.get().exec
	if x == nil {
		return
	}
	profile := x.Profile()
	sizes := s.DiskBytes(context.Background(), profile)
	hot := s.HotKeys(profile.Plan)
	for _, op := range OperatorsIn(profile) {
		count := func(d *prometheus.Desc, n int64) { out.counter(d, float64(n), op.Kind, op.Name) }
		count(m.rowsIn, op.RowsIn)
		count(m.filtered, op.Filtered)
		count(m.rejected, op.Rejected)
		out.counter(m.seconds, op.Took.Seconds(), op.Kind, op.Name)
		if op.Emits {
			count(m.rowsOut, op.RowsOut)
		}
		if op.Kind == KindOperator {
			count(m.retractions, op.Retractions)
			count(m.reads, op.Reads)
			count(m.writes, op.Writes)
		}
		if size, ok := op.DiskBytes(sizes); ok {
			out.gauge(m.bytes, float64(size), op.Kind, op.Name)
		}
		if k, ok := hot.Of(&op); ok {
			out.gauge(m.hotKey, k.Fraction, op.Kind, op.Name)
		}
	}
}

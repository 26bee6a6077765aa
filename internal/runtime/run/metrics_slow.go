package run

import "github.com/prometheus/client_golang/prometheus"

// slowMetrics describe Status.Slow. They are absent while nothing is slow.
type slowMetrics struct{ seconds, examined, emitted, spilled *prometheus.Desc }

func newSlowMetrics(desc func(name, help string, variable ...string) *prometheus.Desc) slowMetrics {
	of := func(name, help string) *prometheus.Desc { return desc(name, help, "work", "operator", "step") }
	return slowMetrics{
		seconds:  of("slow_work_seconds", "For how long a slow batch or fill has run."),
		examined: of("slow_work_rows_examined", "Rows that the busiest step of a slow batch or fill has examined so far."),
		emitted:  of("slow_work_rows_emitted", "Rows that the busiest step of a slow batch or fill has emitted so far."),
		spilled:  of("slow_work_spilled_bytes", "Bytes that a slow batch or fill has written to temporary files."),
	}
}

func (m *slowMetrics) collect(out samples, all []SlowWork) {
	for _, w := range all {
		labels := []string{"batch", w.Operator, w.Step}
		if w.Txid == 0 {
			labels[0] = "fill"
		}
		out.gauge(m.seconds, w.Elapsed.Seconds(), labels...)
		out.gauge(m.examined, float64(w.Examined), labels...)
		out.gauge(m.emitted, float64(w.Emitted), labels...)
		out.gauge(m.spilled, float64(w.SpilledBytes), labels...)
	}
}

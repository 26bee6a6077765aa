package run

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/internal/runtime/calls"
)

// addCalls reports the calls with a request that keeps failing. Their batch waits, and so has not failed itself.
func (st *Status) addCalls(all []calls.Stats) {
	for _, c := range all {
		switch {
		case c.Err == nil:
		case st.Failing:
			st.Reasons = append(st.Reasons, c.Err.Error())
		default:
			st.fail(failure{c.Err, c.Since})
		}
	}
}

// callMetrics are the metrics of each call to an external service.
type callMetrics struct{ requests, keys, seconds, inFlight, batchLimit *prometheus.Desc }

func newCallMetrics(desc func(name, help string, variable ...string) *prometheus.Desc) callMetrics {
	return callMetrics{
		requests:   desc("call_requests_total", "Requests of a call: answered, timeout or failed.", "call", "outcome"),
		keys:       desc("call_keys_total", "Keys in the answered requests of a call.", "call"),
		seconds:    desc("call_seconds_total", "The sum of the durations of a call's requests.", "call"),
		inFlight:   desc("call_requests_in_flight", "Requests that wait for an answer or for a retry.", "call"),
		batchLimit: desc("call_batch_limit_records", "The most records that a call allows in the next batch.", "call"),
	}
}

func (m *callMetrics) collect(out samples, all []calls.Stats) {
	for _, c := range all {
		out.counter(m.requests, float64(c.Answered), c.Name, "answered")
		out.counter(m.requests, float64(c.TimedOut), c.Name, "timeout")
		out.counter(m.requests, float64(c.Failed), c.Name, "failed")
		out.counter(m.keys, float64(c.Keys), c.Name)
		out.counter(m.seconds, c.Took.Seconds(), c.Name)
		out.gauge(m.inFlight, float64(c.InFlight), c.Name)
		out.gauge(m.batchLimit, float64(c.BatchLimit), c.Name)
	}
}

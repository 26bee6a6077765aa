package yaml

import (
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

func batchField() *field {
	return &field{name: "batch", kind: kindObject, doc: "The size and pace of batches, and their retries. These settings never change the result for given offset ranges.", fields: []*field{
		{name: "max_records", kind: kindInt, min: 1, def: "adaptive, at most 200,000", doc: "The maximum records per partition per batch."},
		{name: "max_bytes", kind: kindSize, min: 1, def: "64MiB", doc: "The maximum size of the records (keys, values and headers) in all batches in flight. If the changes to the states are larger than this, fewer batches run at once, but at least two. If no limit under `batch` is set, a backlog may use 128MiB where that reduces the output."},
		{name: "max_pending", kind: kindInt, min: 1, def: "4", doc: "The maximum number of in-flight batches."},
		{name: "interval", kind: kindDuration, def: "0s", doc: "The minimum time between batch starts."},
		{name: "timeout", kind: kindDuration, def: "none", doc: "The timeout per attempt. Exceeding it is a transient failure."},
		{name: "retries", kind: kindObject, doc: "Retries of transient failures, such as timeouts and unreachable servers.", fields: []*field{
			{name: "min", kind: kindDuration, def: "100ms", doc: "The initial backoff, doubled after each attempt."},
			{name: "max", kind: kindDuration, def: "30s", doc: "The maximum backoff."},
			{name: "attempts", kind: kindInt, min: 1, def: "unlimited", doc: "Attempts per batch before the pipeline stops."},
			{name: "for", kind: kindDuration, def: "unlimited", doc: "How long a batch is retried before the pipeline stops."},
		}},
	}}
}

func (b *declReader) limits(n *node) plan.Limits {
	num := func(name string) int64 {
		if c := n.get(name); c != nil {
			return c.num
		}
		return 0
	}
	dur := func(n *node, name string) time.Duration {
		if c := n.get(name); c != nil {
			return c.dur
		}
		return 0
	}
	r := n.get("retries")
	l := plan.Limits{
		MaxRecords: num("max_records"), MaxBytes: num("max_bytes"), MaxPending: int(num("max_pending")),
		Interval: dur(n, "interval"), Timeout: dur(n, "timeout"),
		Retry: plan.Retry{Min: dur(r, "min"), Max: dur(r, "max"), For: dur(r, "for")},
	}
	if a := r.get("attempts"); a != nil {
		l.Retry.Attempts = int(a.num)
	}
	if l.Retry.Max != 0 && l.Retry.Min > l.Retry.Max {
		b.add(r.get("min").at, "", "retries: min %s is above max %s", l.Retry.Min, l.Retry.Max)
	}
	return l
}

package decl

import (
	"time"

	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

func batchField() *setting.Field {
	return &setting.Field{
		Name: "batch", Kind: setting.Object,
		Doc: "The size and pace of batches, and their retries. These settings never change the result for given " +
			"offset ranges.",
		Fields: []*setting.Field{
			{
				Name: "max_records", Kind: setting.Int, Min: 1, Default: "adaptive, at most 200,000",
				Doc: "The maximum records per partition per batch.",
			},
			{
				Name: "max_bytes", Kind: setting.Size, Min: 1, Default: "64MiB",
				Doc: "The maximum size of the records (keys, values and headers) in all batches in flight. If the " +
					"changes to the states are larger than this, fewer batches run at once, but at least two. If no " +
					"limit under `batch` is set, a backlog may use 128MiB where that reduces the output.",
			},
			{
				Name: "max_pending", Kind: setting.Int, Min: 1, Default: "4",
				Doc: "The maximum number of in-flight batches.",
			},
			{Name: "interval", Kind: setting.Duration, Default: "0s", Doc: "The minimum time between batch starts."},
			{
				Name: "timeout", Kind: setting.Duration, Default: "none",
				Doc: "The timeout per attempt. Exceeding it is a transient failure.",
			},
			{
				Name: "retries", Kind: setting.Object,
				Doc: "Retries of transient failures, such as timeouts and unreachable servers.",
				Fields: []*setting.Field{
					{
						Name: "min", Kind: setting.Duration, Default: "100ms",
						Doc: "The initial backoff, doubled after each attempt.",
					},
					{Name: "max", Kind: setting.Duration, Default: "10s, or 30s with `attempts`", Doc: "The maximum backoff."},
					{
						Name: "attempts", Kind: setting.Int, Min: 1, Default: "unlimited",
						Doc: "Attempts per batch before the pipeline stops.",
					},
					{
						Name: "for", Kind: setting.Duration, Default: "unlimited",
						Doc: "How long a batch is retried before the pipeline stops.",
					},
				},
			},
		},
	}
}

func (b *reader) limits(n *setting.Node) plan.Limits {
	num := func(name string) int64 {
		if c := n.Get(name); c != nil {
			return c.Int
		}
		return 0
	}
	dur := func(n *setting.Node, name string) time.Duration {
		if c := n.Get(name); c != nil {
			return c.Duration
		}
		return 0
	}
	r := n.Get("retries")
	l := plan.Limits{
		MaxRecords: num("max_records"), MaxBytes: num("max_bytes"), MaxPending: int(num("max_pending")),
		Interval: dur(n, "interval"), Timeout: dur(n, "timeout"),
		Retry: plan.Retry{Min: dur(r, "min"), Max: dur(r, "max"), For: dur(r, "for")},
	}
	if a := r.Get("attempts"); a != nil {
		l.Retry.Attempts = int(a.Int)
	}
	if l.Retry.Max != 0 && l.Retry.Min > l.Retry.Max {
		b.Add(r.Get("min").At, "", "retries: min %s is above max %s", l.Retry.Min, l.Retry.Max)
	}
	return l
}

package run

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// eventTimeMetrics show which partition holds a watermark, and by how much.
type eventTimeMetrics struct {
	latest, idle, holds, heldBack *prometheus.Desc
}

func newEventTimeMetrics(desc func(name, help string, variable ...string) *prometheus.Desc, partition []string) eventTimeMetrics {
	return eventTimeMetrics{
		latest: desc("partition_event_timestamp_seconds",
			"The largest event time of a partition's committed records; absent until it has had one.", partition...),
		idle: desc("partition_idle", "1 while a partition is idle, and so does not hold the watermark back.", partition...),
		holds: desc("partition_holds_watermark",
			"1 for the partition whose event time decides the watermark of its source.", partition...),
		heldBack: desc("watermark_held_back_seconds",
			"How much further the watermark would be if all partitions had reached the latest event time.", "source"),
	}
}

func (m *eventTimeMetrics) collectPartition(out samples, t *watermark.PartitionTime, labels []string) {
	if t == nil {
		return
	}
	if !t.Latest.IsZero() {
		out.gauge(m.latest, float64(t.Latest.UnixMilli())/1e3, labels...)
	}
	out.gauge(m.idle, truth(t.Idle), labels...)
	out.gauge(m.holds, truth(t.HoldsWatermark), labels...)
}

func (m *eventTimeMetrics) collectSources(out samples, sources []watermark.SourceTime) {
	for _, s := range sources {
		out.gauge(m.heldBack, s.HeldBack.Seconds(), s.Source)
	}
}

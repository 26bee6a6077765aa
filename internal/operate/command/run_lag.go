package command

import (
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/engine"
)

const (
	// lagEvery is the sampling interval.
	lagEvery = 30 * time.Second
	// lagLooks is the number of consecutive increases that triggers a warning.
	lagLooks = 5
	// lagQuiet is the time between warnings about a lag that keeps growing.
	lagQuiet = 10 * time.Minute
)

// lagWatch warns about sources whose lag keeps growing.
type lagWatch struct {
	log     hclog.Logger
	growing func(source string, is bool) // for metrics
	sources map[string]*lagTrend
}

// lagTrend is the recent history of one source's lag.
type lagTrend struct {
	lag    int64 // in the last sample
	rises  int   // consecutive increases
	from   int64 // the lag before the first of them
	since  time.Time
	warned time.Time // zero unless the lag is reported as growing
}

// newLagGauge returns the gauge that lagWatch sets.
func newLagGauge(pipeline string) *prometheus.GaugeVec {
	return prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: "tridentd", Name: "lag_growing", Help: "1 while the lag of a source keeps growing between samples.",
		ConstLabels: prometheus.Labels{"pipeline": pipeline},
	}, []string{"source"})
}

// watchLag samples the lag of a run until the run ends.
func watchLag(h *engine.Handle, growing *prometheus.GaugeVec, log hclog.Logger) {
	w := &lagWatch{log: log, growing: func(source string, is bool) {
		v := 0.0
		if is {
			v = 1
		}
		growing.WithLabelValues(source).Set(v)
	}, sources: map[string]*lagTrend{}}
	t := time.NewTicker(lagEvery)
	defer t.Stop()
	for {
		select {
		case now := <-t.C:
			w.look(now, h.Status().Partitions)
		case <-h.Done():
			return
		}
	}
}

// look takes one sample. A partition whose end is unknown counts as having no lag.
func (w *lagWatch) look(now time.Time, parts []engine.PartitionStatus) {
	sum := map[string]int64{}
	for _, p := range parts {
		sum[p.Source] += max(0, p.Lag())
	}
	for _, source := range slices.Sorted(maps.Keys(sum)) {
		lag := sum[source]
		t := w.sources[source]
		if t == nil {
			w.sources[source] = &lagTrend{lag: lag, from: lag, since: now}
			w.growing(source, false)
			continue
		}
		if lag > t.lag {
			t.rises++
		} else {
			w.level(source, t, now)
			t.from, t.since = lag, now
		}
		t.lag = lag
		if t.rises >= lagLooks && (t.warned.IsZero() || now.Sub(t.warned) >= lagQuiet) {
			t.warned = now
			w.growing(source, true)
			w.log.Warn("the lag keeps growing: records arrive faster than they are processed", "source", source, "lag", lag, "was", t.from,
				"for", now.Sub(t.since).Round(time.Second))
		}
	}
}

// level records that the lag has stopped growing.
func (w *lagWatch) level(source string, t *lagTrend, now time.Time) {
	if !t.warned.IsZero() {
		w.growing(source, false)
		w.log.Info("the lag has stopped growing", "source", source, "lag", t.lag, "after", now.Sub(t.since).Round(time.Second))
	}
	t.rises, t.warned = 0, time.Time{}
}

package backend

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
)

// This file reports the rows of tridentd.views in the status and as a metric. doctor and the console read the status.

const (
	// viewsMaxAge is for how long a reading is reused. One that was slow is reused for viewsRest times as long as it took.
	viewsMaxAge = time.Second
	viewsRest   = 4
	// viewsTimeout bounds a reading, which in a cluster may wait for other workers.
	viewsTimeout = 2 * time.Second
)

// viewStatuses caches the last reading.
type viewStatuses struct {
	mu      sync.Mutex // guards the fields below, and is held during a reading
	last    []query.ViewStatus
	of      weak.Pointer[version] // it must not keep a replaced plan in memory
	expires time.Time
}

// viewStatuses returns nil unless the pipeline is in SQL and its store is open. If a reading fails, the last one stands.
func (b *Backend) viewStatuses(ctx context.Context) []query.ViewStatus {
	s := b.run
	if !s.Plan().InSQL {
		return nil
	}
	c := &b.views
	c.mu.Lock()
	defer c.mu.Unlock()
	// Backend.Staleness would make a standby query the sources for as long as it is monitored.
	reader := &staleness.Reader{Report: b.staleness.Report(), At: time.Now()}
	reader.Report.Drift = s.Drift(ctx)
	v, snap, err := b.read()
	if err != nil {
		return nil
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	if v == c.of.Value() && time.Now().Before(c.expires) {
		return c.last
	}
	ctx, cancel := context.WithTimeout(staleness.NewContext(context.WithoutCancel(ctx), reader), viewsTimeout)
	defer cancel()
	if found, err := v.sql.Views(ctx, snap); err == nil {
		c.last = found
	}
	c.of = weak.Make(v)
	c.expires = time.Now().Add(max(viewsMaxAge, viewsRest*time.Since(reader.At)))
	return c.last
}

// ImpairedViews returns server.Status.ImpairedViews. Status leaves them out, because it must not read the store.
func (b *Backend) ImpairedViews(ctx context.Context) (all []server.ViewStatus) {
	for _, v := range b.viewStatuses(ctx) {
		if v.Status != staleness.Current && v.Status != staleness.Unknown {
			all = append(all, server.ViewStatus{Name: v.Name, Status: string(v.Status), Cause: v.Cause})
		}
	}
	return all
}

// Histories returns server.Status.Histories, or nil if the store cannot be read.
func (b *Backend) Histories() (all []server.ViewHistory) {
	_, snap, err := b.read()
	if err != nil {
		return nil
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	marks, err := definition.NamedMarksAt(snap)
	if err != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(marks)) {
		m := marks[name]
		all = append(all, server.ViewHistory{Name: name, Kind: string(m.Kind), Txid: m.Txid, Since: m.Time})
	}
	return all
}

var viewStatusMetric = prometheus.NewDesc("tridentd_view_status",
	"1 for the status that a view or a sink has in tridentd.views.", []string{"pipeline", "view", "status"}, nil)

// Describe implements prometheus.Collector.
func (*Backend) Describe(out chan<- *prometheus.Desc) { out <- viewStatusMetric }

// Collect implements prometheus.Collector.
func (b *Backend) Collect(out chan<- prometheus.Metric) {
	pipeline := b.run.Plan().Name
	for _, v := range b.viewStatuses(context.Background()) {
		out <- prometheus.MustNewConstMetric(viewStatusMetric, prometheus.GaugeValue, 1, pipeline, v.Name, string(v.Status))
	}
}

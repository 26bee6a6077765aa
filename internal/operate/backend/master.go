package backend

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
)

// Only the master of a cluster sees batches, sources and sinks, so the other workers show its reports. They hear its
// summary when it changes, and request its graph when a client does.
const (
	reportSummary   = ""
	reportGraph     = "graph"
	reportCosts     = "costs"
	reportStaleness = "staleness"
)

const (
	// reportTimeout ends before the request of the client does, which then gets what the worker knows itself.
	reportTimeout = 4 * time.Second
	// maxReasons bounds those in a summary, since there can be one for each partition.
	maxReasons = 10
)

// summary is the report reportSummary. It holds nothing that changes while the pipeline is idle.
type summary struct {
	Status server.Status // without the uptime
	// These are from the latest sample, if that has them.
	Lag          *int64
	BatchSeconds *server.PhaseSeconds
}

// report answers another worker.
func (b *Backend) report(ctx context.Context, about string) ([]byte, error) {
	switch about {
	case reportSummary:
		st := StatusOf(b.h.Status())
		st.Paused = b.h.Paused()
		st.Partitions = st.Partitions[:0]
		st.Reasons = st.Reasons[:min(len(st.Reasons), maxReasons)]
		st.Uptime = 0
		s := summary{Status: st}
		if latest := b.sampler.latest(); latest != nil {
			s.Lag, s.BatchSeconds = latest.Lag, latest.BatchSeconds
		}
		return json.Marshal(s)
	case reportStaleness:
		return b.reportStaleness(ctx)
	case reportCosts:
		return json.Marshal(CostsOf(b.Operators(ctx)))
	case reportGraph:
		return json.Marshal(b.ownGraph(ctx))
	}
	return nil, fmt.Errorf("the master has no report %q", about)
}

// masterSummary returns the last summary of a master in another process, or nil. It does no I/O.
func masterSummary(h *engine.Handle) *summary {
	var s summary
	if json.Unmarshal(run.Of(h).MasterSummary(), &s) != nil {
		return nil
	}
	s.Status.Uptime = max(0, time.Since(s.Status.Started).Seconds())
	return &s
}

// askMaster reads the report of a master in another process into v, and reports whether there was one.
func (b *Backend) askMaster(ctx context.Context, about string, v any) bool {
	if b.run.MasterSummary() == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	body, err := b.run.AskMaster(ctx, about)
	return err == nil && json.Unmarshal(body, v) == nil
}

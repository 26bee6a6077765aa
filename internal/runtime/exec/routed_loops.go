package exec

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// A pattern cannot leave out the topics that a sink chooses for each record, because they are not known in advance and
// may hold real input too. A batch that would begin such a loop therefore fails before it is recorded.

// topicPattern is a source that reads topics by a pattern.
type topicPattern struct {
	source *plan.Source
	reads  ownoutput.Pattern
	saved  []txstate.SavedPosition // as the run has found them

	mu      sync.Mutex
	allowed map[topicRoute]bool
}

type topicRoute struct{ sink, topic string }

// maxRoutes bounds topicPattern.allowed.
const maxRoutes = 1 << 16

// ownOutputFor returns the set with which to open a source.
func (p *planner) ownOutputFor(s *plan.Source, saved []txstate.SavedPosition) ownoutput.Set {
	own := withLeftOut(s, saved)
	own.NotePattern = func(reads ownoutput.Pattern) {
		p.patterns = append(p.patterns, &topicPattern{source: s, reads: reads, saved: saved, allowed: map[topicRoute]bool{}})
	}
	return own
}

// checkRoutes refuses a new batch whose output would come back as input.
func (x *Executor) checkRoutes(ctx context.Context, res *compute.Result) error {
	if x.cfg.replaying() || res.Job.Record != nil {
		return nil
	}
	for _, pattern := range x.planner.patterns {
		for _, own := range pattern.source.OwnOutput.Topics {
			i := slices.IndexFunc(x.plan.Sinks, func(s *plan.Sink) bool { return relname.Escape(s.Name) == own.Sink })
			if i < 0 || res.Outputs[i] == nil {
				continue
			}
			if err := x.checkRoutesOf(ctx, pattern, own, res.Outputs[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (x *Executor) checkRoutesOf(ctx context.Context, pattern *topicPattern, own ownoutput.Topic, out *sink.Output) error {
	pattern.mu.Lock()
	defer pattern.mu.Unlock()
	for _, r := range out.All() {
		route := topicRoute{own.Sink, r.Topic}
		if r.Topic == "" || pattern.allowed[route] {
			continue
		}
		if err := x.checkRoute(ctx, pattern, own, r.Topic); err != nil {
			return err
		}
		if len(pattern.allowed) == maxRoutes {
			clear(pattern.allowed)
		}
		pattern.allowed[route] = true
	}
	return out.Err()
}

func (x *Executor) checkRoute(ctx context.Context, pattern *topicPattern, own ownoutput.Topic, topic string) error {
	const remedy = "change the pattern to exclude the topic, or list the topics by name if the loop is intended"
	op := "sink " + own.Sink
	switch loops, err := pattern.reads(ctx, own, topic); {
	case err != nil:
		return batch.NewError(batch.Transient, batch.CodeUnavailable, op, fmt.Errorf("looking up topic %s: %w", topic, err), "")
	case !loops:
		return nil
	case x.readsAlready(ctx, pattern, topic):
		x.log.Warn(ownoutput.LoopWarning, "source", pattern.source.ID, "topic", topic, "remedy", remedy)
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, op, fmt.Errorf("it chooses topic %s, which the "+
		"pattern of %s matches, so its output would come back as input", topic, pattern.source.ID), remedy)
}

// readsAlready reports whether an earlier run has read from a topic, or may have joined it before loops were refused.
func (x *Executor) readsAlready(ctx context.Context, pattern *topicPattern, topic string) bool {
	db := x.committer.db()
	first, _ := db.Ledger()
	return slices.ContainsFunc(pattern.saved, func(p txstate.SavedPosition) bool {
		if p.Source != pattern.source.ID || p.Topic != topic || p.Joined == 0 {
			return false
		}
		if p.Next > 0 || p.Joined < first {
			return true
		}
		semantics, err := txstate.SemanticsOf(ctx, db.Store(), p.Joined)
		return err == nil && upgrade.AllowedTopicLoops(semantics)
	})
}

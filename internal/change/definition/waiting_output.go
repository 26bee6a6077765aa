package definition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/sink"
)

// CheckWaitingOutput refuses a change that removes or alters a paced sink while output waits for it. A run delivers
// that output when it stops, so some is left only after a crash or an outage. No batch may run.
func (c *Change) CheckWaitingOutput(ctx context.Context, db Reader) error {
	for _, name := range c.Was.SinkNames() {
		waiting, err := outbox.Summarize(ctx, db, name)
		if err != nil {
			return err
		}
		if waiting.IsEmpty() {
			continue
		}
		layout, err := layoutOf(ctx, c.Plan, name)
		if err != nil {
			return err
		}
		if waiting.CheckLayout(layout) == nil && !isEditedOrRemoved(&c.Was, &c.Is, name) {
			continue
		}
		cause := fmt.Errorf("the change alters or removes sink %s, which has not yet written %s",
			name, phrase.Count(waiting.Records, "committed row", "committed rows"))
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open", cause,
			phrase.Of("run the previous version of the pipeline until it has written them, which --until caught-up waits for; "+
				"if the sink's destination is down, repair it; if it is gone, give that version another dir or catalog, and %s",
				cmdline.ResetSink(name).Run()))
	}
	return nil
}

// AltersSink reports whether CheckWaitingOutput may refuse the change between two plans if output waits for a sink.
func AltersSink(ctx context.Context, was, is *plan.Plan, name string) bool {
	before, errBefore := layoutOf(ctx, was, name)
	after, errAfter := layoutOf(ctx, is, name)
	if errors.Join(errBefore, errAfter) != nil || was.Definition == nil || is.Definition == nil {
		return true
	}
	return before != after || isEditedOrRemoved(was.Definition, is.Definition, name)
}

// isEditedOrRemoved reports whether a sink is removed, or has another query or kind of destination.
func isEditedOrRemoved(was, is *plan.Definition, name string) bool {
	return slices.ContainsFunc(plandiff.CompareFlows(*was, *is), func(d plandiff.FlowDifference) bool {
		return d.Name == plan.SinkFlow(name) || d.Name == plan.QueryFlow(name)
	})
}

// layoutOf returns the sink.Pace.Layout of a plan's sink, or "" if it has none. It does no I/O.
func layoutOf(ctx context.Context, p *plan.Plan, name string) (layout string, _ error) {
	i := slices.IndexFunc(p.Sinks, func(s *plan.Sink) bool { return s.Name == name })
	if i < 0 {
		return "", nil
	}
	opened, err := p.Sinks[i].Open(plan.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return "", err
	}
	if paced, ok := opened.(sink.Paced); ok {
		layout = paced.Pace().Layout
	}
	return layout, opened.Close(ctx)
}

package definition

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
)

// A sink that an earlier release has filled keeps its key and its way of writing times, until a migration rebuilds it or
// gives it another destination. See plan.SinkCorrection.

// sinksOn returns the plan in which the outdated sinks keep their meaning, and logs how to migrate them.
func sinksOn(f *Facts, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	kept, err := keepingOutdatedSinks(f, p, Named{})
	if err != nil {
		return nil, err
	}
	var corrections, sinks []string
	upserts := true
	for _, c := range p.SinkCorrections() {
		if kept.Choices.KeepsSink(c.Sink) && !c.DependsOnTable {
			corrections = append(corrections, c.Name)
			sinks = append(sinks, c.Sink)
			upserts = upserts && p.Definition.Sink(c.Sink).Upserts
		}
	}
	if len(sinks) > 0 {
		slices.Sort(corrections)
		sinks = slices.Compact(sinks)
		log.Warn(sinkport.OutdatedWarning, "corrections", strings.Join(slices.Compact(corrections), ", "),
			"sinks", strings.Join(sinks, ", "), "remedy", sinkport.CorrectionRemedy(upserts, sinks...))
	}
	return kept, nil
}

// keepingOutdatedSinks implements keeping.unlessNamed. A rebuild of all states corrects every sink that upserts, but
// any other sink must be named.
func keepingOutdatedSinks(f *Facts, p *plan.Plan, named Named) (*plan.Plan, error) {
	if len(p.SinkCorrections()) == 0 || !f.hasRun() {
		return p, nil
	}
	was := f.Definition(plan.Definition{})
	choices := p.Choices
	for _, c := range p.SinkCorrections() {
		is := p.Definition.Sink(c.Sink)
		stays := was.HasOutdatedSink(c.Sink) && was.Sink(c.Sink).Destination == is.Destination
		asked := named.All && is.Upserts || slices.Contains(named.Rebuild, c.Sink) || slices.Contains(named.Rebuild, is.State)
		if stays && !asked && !choices.KeepsSink(c.Sink) {
			choices.Outdated = append(slices.Clip(choices.Outdated), plan.OutdatedSink(c.Sink))
		}
	}
	return p.Compile(choices)
}

package definition

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// outdatedOn returns the plan in which the states that a store holds with an old meaning keep it, and logs how to
// migrate them. See plan.Correction.Outdated.
func outdatedOn(f *Facts, p *plan.Plan, log hclog.Logger) (*plan.Plan, error) {
	hasOldMeaning := func(c plan.Correction) bool { return c.Outdated != nil }
	if !f.hasRun() || len(p.Misread) == 0 && !slices.ContainsFunc(p.Corrections, hasOldMeaning) {
		return p, nil
	}
	was := f.Definition(Of(p))
	var names, states []string
	for _, c := range p.Corrections {
		if c.Outdated == nil {
			continue
		}
		if found := c.Outdated(stored{definition: was}); len(found) > 0 {
			names = append(names, c.Name)
			states = append(states, found...)
		}
	}
	misread, err := f.misreadIn(p, &was)
	if err != nil {
		return nil, err
	}
	for _, m := range misread {
		names = append(names, plan.ColumnTypes)
		states = append(states, plan.OutdatedSource(m.Source))
	}
	if len(states) == 0 {
		return p, nil
	}
	slices.Sort(states)
	warnOfCorrections(log, slices.Compact(names), withDownstream(Of(p), &was, states))
	for _, m := range misread {
		warnOfLostValues(log, m)
	}
	choices := p.Choices
	choices.Outdated = slices.Compact(states)
	for _, s := range p.Sinks {
		if p.Choices.KeepsSink(s.Name) {
			choices.Outdated = append(choices.Outdated, plan.OutdatedSink(s.Name))
		}
	}
	return p.Compile(choices)
}

// withDownstream returns, sorted, the given states and the stored states that are computed from them, or from
// the given sources.
func withDownstream(is plan.Definition, was *plan.Definition, states []string) []string {
	var upstream []plan.Path
	for _, s := range is.States {
		if slices.Contains(states, s.Schema.Name) {
			upstream = append(upstream, s.Paths...)
		}
	}
	all := slices.Clone(states)
	for _, s := range is.Sources {
		if i := slices.Index(all, plan.OutdatedSource(s.Name)); i >= 0 {
			upstream = append(upstream, plan.Path{Source: s.Name})
			all = slices.Delete(all, i, i+1)
		}
	}
	continues := func(w plan.Path) bool {
		return slices.ContainsFunc(upstream, func(u plan.Path) bool {
			return u.Source == w.Source && len(u.Steps) < len(w.Steps) && slices.Equal(u.Steps, w.Steps[:len(u.Steps)])
		})
	}
	for _, s := range is.States {
		if _, held := (stored{definition: *was}).Schema(s.Schema.Name); held && slices.ContainsFunc(s.Paths, continues) {
			all = append(all, is.Roles.Owner(s.Schema.Name))
		}
	}
	return plandiff.RebuildNames(was, &is, all)
}

func warnOfCorrections(log hclog.Logger, names, states []string) {
	log.Warn("this release corrects results that the store holds; the pipeline keeps computing them the old way until it is migrated",
		"corrections", strings.Join(names, ", "), "states", strings.Join(states, ", "),
		"remedy", remedy.Migrate(changeplan.FlagsOf(&plan.Migration{Rebuild: states})...))
}

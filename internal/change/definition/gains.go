package definition

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// Gain is a rebuild that gives some queries cheaper plans than their stored ones.
type Gain struct {
	Labels []string // the views and sinks to rebuild
	Remedy phrase.Phrase
}

// Gains returns the rebuilds that would give a store's queries cheaper plans. Queries over streams get a separate
// rebuild, because only they need the input to be read again. p may have either the stored plans or new ones.
func Gains(ctx context.Context, db Reader, p *plan.Plan) (all []Gain, err error) {
	if len(p.QueryHistory) == 0 {
		return nil, nil
	}
	if p, err = withNewPlans(p); err != nil {
		return nil, err
	}
	f, err := Read(ctx, db)
	if err != nil {
		return nil, err
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return nil, err
	}
	kept, err := c.keepingQueries(nil)
	if err != nil || kept == p {
		return nil, err
	}
	ofTables, ofStreams := gainingQueries(kept.Outline, p.Outline)
	for _, queries := range [][]*plan.Relation{ofTables, ofStreams} {
		if len(queries) == 0 {
			continue
		}
		gain, err := c.gainOf(queries)
		if err != nil {
			return nil, err
		}
		all = append(all, gain)
	}
	return all, nil
}

// withNewPlans returns a plan as it was before it took the stored plans of its queries.
func withNewPlans(p *plan.Plan) (*plan.Plan, error) {
	if p.Choices.QueryPlans == nil {
		return p, nil
	}
	choices := p.Choices
	choices.QueryPlans = nil
	choices.Joins = plan.JoinLayout{}
	compiled, err := p.Compiler(choices)
	if err != nil {
		return nil, err
	}
	fresh := *compiled // the compiler may share it
	fresh.Compiler = p.Compiler
	fresh.Choices = choices
	return &fresh, nil
}

// gainingQueries lists the views and sinks whose new plans are cheaper. It includes their readers, whose stored plans
// would keep the old operators running. For the same reason, ofStreams includes the queries that share a gain with a
// query over a stream.
func gainingQueries(stored, fresh *plan.Outline) (ofTables, ofStreams []*plan.Relation) {
	gains := map[*plan.Relation]bool{}
	for _, r := range fresh.Relations {
		gains[r] = r.Methods.Beats(stored.Relation(r.Name).Methods)
	}
	isStream := func(r *plan.Relation) bool { return r.Kind == plan.KindTable && !r.Stored }
	gainsOf := map[*plan.Relation][]*plan.Relation{}
	for _, r := range fresh.Relations {
		read := fresh.Upstream(r.Name)
		gainsOf[r] = slices.DeleteFunc(slices.Clone(read), func(r *plan.Relation) bool { return !gains[r] })
		isMaintained := r.Stored || r.Kind == plan.KindSink || len(r.Parts) > 0
		switch {
		case !isMaintained, len(gainsOf[r]) == 0:
		case slices.ContainsFunc(read, isStream):
			ofStreams = append(ofStreams, r)
		default:
			ofTables = append(ofTables, r)
		}
	}
	for i := 0; i < len(ofStreams); i++ {
		isShared := func(gain *plan.Relation) bool { return slices.Contains(gainsOf[ofStreams[i]], gain) }
		var separate []*plan.Relation
		for _, r := range ofTables {
			if slices.ContainsFunc(gainsOf[r], isShared) {
				ofStreams = append(ofStreams, r)
			} else {
				separate = append(separate, r)
			}
		}
		ofTables = separate
	}
	return ofTables, ofStreams
}

func (c *Change) gainOf(queries []*plan.Relation) (g Gain, err error) {
	var names []string
	for _, r := range queries {
		names = append(names, r.Name)
		g.Labels = append(g.Labels, r.Label())
	}
	rebuilt := *c
	if rebuilt.Plan, err = c.keepingQueries(names); err != nil {
		return Gain{}, err
	}
	rebuilt.Is = rebuilt.withSuccessors(Of(rebuilt.Plan))
	isAny := func(*plandiff.Difference) bool { return true }
	d, r := rebuilt.Suggester().Complete(plandiff.Decisions{Rebuild: names}, false, isAny)
	m := plan.Migration{Rebuild: plandiff.UserNames(&rebuilt.Is, slices.Concat(names, d.Fill))}
	g.Remedy = remedy.Migrate(changeplan.FlagsOf(&m)...)
	if r == nil {
		return g, nil
	}
	switch fills := rebuilt.expectedFills(r, d); {
	case slices.ContainsFunc(fills.Losses, fillplan.Effect.IsOfInput):
		g.Remedy = phrase.Plain("keep the stored plans unless the sources still hold every record: " +
			"the ledger has been trimmed, so a rebuild could lose rows")
	case fills.NeedsInput():
		g.Remedy = phrase.Of("%s, which reads all recorded input again", g.Remedy)
	}
	return g, nil
}

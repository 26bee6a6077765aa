package decide

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// The aggregate functions of a query share their accumulators: avg(x) uses those of sum(x) and count(*). That is wrong
// once they have counted different rows, so a query that keeps its rows through such an edit stops sharing them.

// withSeparateAccumulators returns the plan in which that has been done. If it is not necessary, it returns the plan of
// the change.
func (d *Decision) withSeparateAccumulators() (*plan.Plan, error) {
	p := d.Change.Plan
	choices := p.Choices
	for _, operator := range d.SharedAccumulators {
		choices.Separate = slices.Concat(choices.Separate, nextAuthors(p, operator))
	}
	choices.Separate = slices.Compact(slices.Sorted(slices.Values(choices.Separate)))
	if len(d.Open) > 0 || slices.Equal(choices.Separate, p.Choices.Separate) {
		return p, nil
	}
	return d.Change.WithSeparate(choices.Separate, d.Request.Rebuild)
}

// nextAuthors names statements that may have the aggregate functions of an operator: the first query that the operator
// serves and that still shares accumulators, with its plain views. The readers of a view follow it in the file.
func nextAuthors(p *plan.Plan, operator string) []string {
	shares := func(name string) bool { return !slices.Contains(p.Choices.Separate, name) }
	for _, served := range p.Outline.InternalOf(operator).Serves {
		authors := []string{served}
		for i := 0; i < len(authors); i++ {
			for _, name := range p.Outline.Relation(authors[i]).Reads {
				read := p.Outline.Relation(name)
				if read != nil && read.Kind == plan.KindView && !slices.Contains(authors, name) {
					authors = append(authors, name)
				}
			}
		}
		if slices.ContainsFunc(authors, shares) {
			return authors
		}
	}
	return nil
}

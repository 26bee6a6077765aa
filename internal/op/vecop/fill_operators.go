package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// Operators implements plan.RowFiller.
func (v FillPlanner) Operators() (all []plan.FillOperator) {
	for _, x := range v.Stages.Operators {
		if x.Owner() != "" {
			all = append(all, v.describe(x))
		}
	}
	return all
}

func (v FillPlanner) describe(x *stages.Operator) plan.FillOperator {
	inflows := x.Inflows()
	o := plan.FillOperator{Name: x.Owner(), FromRows: x.FromRows(inflows), Results: x.StoredResults()}
	o.ClosesWindows = x.ClosesWindows()
	o.Forgets = x.Forgets > 0
	_, o.NumbersRows = x.Node.(rel.Shuffler)
	for _, in := range inflows {
		producer := in.From.After
		switch {
		case !in.IsOfRows():
			v.addPast(&o, in.From)
		case !slices.Contains(o.Rows, producer.Owner()):
			o.Rows = append(o.Rows, producer.Owner())
			o.ReadsSessions = o.ReadsSessions || producer.ShowsSessions()
			addViews(&o, producer, x.ViewsFor(producer))
		}
	}
	if x.In != nil {
		o.Past = append(o.Past, x.In.Owner())
	}
	if x.Shared != nil {
		o.Index = x.Shared.Owner()
	}
	return o
}

func addViews(o *plan.FillOperator, producer *stages.Operator, views []*stages.Operator) {
	for _, view := range views {
		if o.Views == nil {
			o.Views = map[string][]string{}
		}
		o.Views[producer.Owner()] = append(o.Views[producer.Owner()], view.Owner())
	}
}

// addPast adds the sources and the nearest operators with states on which the rows of a stage depend.
func (v FillPlanner) addPast(o *plan.FillOperator, s *stages.Stage) {
	if s.After == nil {
		o.Sources = append(o.Sources, s.Scan.Source)
		return
	}
	x := v.Stages.Operators[s.After.Index] // for late rows, this is their aggregate
	if x.Owner() != "" {
		o.Past = append(o.Past, x.Owner())
		return
	}
	if x.In != nil {
		o.Past = append(o.Past, x.In.Owner())
	}
	for _, feeder := range x.Feeders {
		v.addPast(o, feeder)
	}
}

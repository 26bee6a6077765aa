package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/sinkorder"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// ordering describes a pipeline to package roworder, which decides where its rows need order keys. It is zero in queries
// and in fills from stored rows.
type ordering struct {
	sources   map[string]*roworder.Step
	operators map[*stages.Operator]*roworder.Step
	sinks     map[string]*sinkOrder
}

// sinkOrder says whether and where the records of a sink are sorted.
type sinkOrder struct {
	roworder.Step
	label    string
	appends  bool // it takes rows other than the changes of an updating stream
	exchange int  // its index, if Sorts is set
}

func newOrdering(g *stages.Graph, sinks []*catalog.Sink) ordering {
	o := ordering{operators: map[*stages.Operator]*roworder.Step{}, sinks: map[string]*sinkOrder{}}
	for _, s := range sinks {
		o.sinks[s.Connector.Name] = &sinkOrder{Step: roworder.Step{Needs: roworder.PartitionOrder}}
		if s.Keyed {
			o.sinks[s.Connector.Name].Needs = roworder.KeyOrder
		}
	}
	for _, x := range g.Operators {
		o.operators[x] = &roworder.Step{Emits: emissionOf(x)}
		if dependsOnOrder(x) {
			o.operators[x].Needs = roworder.KeyOrder
		}
	}
	var steps []*roworder.Step
	add := func(from *roworder.Step, stage *stages.Stage) {
		steps = append(steps, from)
		if stage != nil {
			o.connect(from, stage)
		}
	}
	o.sources = map[string]*roworder.Step{}
	for _, s := range g.Sources {
		o.sources[s.Scan.Source] = new(roworder.Step)
		add(o.sources[s.Scan.Source], s)
	}
	for _, x := range g.Operators {
		add(o.operators[x], x.Next)
		if x.Late != nil {
			add(new(roworder.Step), x.Late.Next)
		}
	}
	for _, s := range sinks {
		add(&o.sinks[s.Connector.Name].Step, nil)
	}
	roworder.Analyze(steps)
	return o
}

// connect makes a step an input of the operators and sinks that its stage feeds.
func (o ordering) connect(from *roworder.Step, stage *stages.Stage) {
	for s := range stage.All() {
		if to := o.operators[s.To]; to != nil {
			to.Inputs = append(to.Inputs, from)
		}
		w, writes := s.Node.(*rel.Write)
		if !writes {
			continue
		}
		to := o.sinks[w.Sink]
		to.label = w.Label
		to.appends = to.appends || stage.After == nil || !isEvents(stage.After)
		to.Inputs = append(to.Inputs, from)
		if stage.Updating() {
			to.Needs = roworder.AnyOrder
		}
	}
}

// dependsOnOrder reports whether an operator has append-only input, whose order can change its results.
func dependsOnOrder(x *stages.Operator) bool {
	if slices.ContainsFunc(x.Entries, func(s *stages.Step) bool { return s.Rows.Updating() }) {
		return false
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return op.Windows.Counts() || slices.ContainsFunc(op.Values, func(v rel.Value) bool { return v.Call().Order.Selects() })
	case *rel.Latest: // change events carry their log positions
		return !op.Captured && !op.Replicated
	case *rel.Dedup:
		return true
	case *rel.Over:
		return op.ByEventTime() && op.Closes == nil
	case *rel.Events:
		return len(x.Key) > 0
	default:
		return false
	}
}

// emissionOf returns the order in which an operator emits its results.
func emissionOf(x *stages.Operator) roworder.Emission {
	if x.Next == nil || x.Next.Updating() {
		return roworder.Own
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return op.Windows.ClosingOrder()
	case *rel.StateLookup:
		if op.AsOf() {
			return roworder.Delayed
		}
		return roworder.Forwarded
	case *rel.Dedup:
		return roworder.Forwarded
	case *rel.Repartition:
		return roworder.Moved(op.Tasks > 1)
	case *rel.Limit:
		return roworder.Moved(slices.ContainsFunc(x.Inputs, func(in *rel.Input) bool { return len(in.Key) > 0 }))
	case *rel.Over, *rel.TopN: // their results are append-only only if they wait for the watermark
		return roworder.Released
	case *rel.Join:
		if op.Interval() || op.Unbounded {
			return roworder.Triggered
		}
	default:
	}
	return roworder.Own
}

// apply marks the exchanges that sort their input, adds those of the sinks, and reports what no sort can fix.
func (o ordering) apply(g *stages.Graph, p *plan.Plan) {
	report := func(label string, causes []string) {
		for _, cause := range causes {
			p.Report.BatchDependent = append(p.Report.BatchDependent, plan.Remark{What: label, Says: cause})
		}
	}
	for _, x := range g.Operators {
		step := o.operators[x]
		p.Exchanges[x.InputSlot()].Ordered = step.Sorts
		for _, s := range p.Sources {
			if step.NeedsOrderOf(o.sources[s.ID]) && (!x.Stamped || !s.Stamped) {
				s.OrderedExchanges = append(s.OrderedExchanges, p.Exchanges[x.Slot].Name)
			}
		}
		if len(x.Inputs) > 0 {
			report(x.Inputs[0].Label, step.Causes)
		}
	}
	for i, s := range p.Sinks {
		to := o.sinks[s.Name]
		report(to.label, to.Causes)
		if to.appends && to.Needs == roworder.KeyOrder {
			report(to.label, []string{roworder.CausePartitions})
		}
		if to.Sorts {
			to.exchange = len(p.Exchanges)
			p.Exchanges = append(p.Exchanges, sinkorder.NewExchange(s.Name, i))
		}
	}
}

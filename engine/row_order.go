package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/op/sinkorder"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/state"
)

// ordering describes a pipeline to package roworder, which decides where its values need order keys.
type ordering struct {
	steps map[*int]*roworder.Step // by the element of flow.at that stands for their tasks
	// A persist has two steps, because its results do not keep the order keys of its input.
	persistInputs, persistResults []*roworder.Step
	// These are set when the pipeline is compiled. They stay nil in a query.
	byExchange map[int]*roworder.Step
	byStage    map[string]roworder.Emission
}

func (o *ordering) stepAt(tasks *int) *roworder.Step {
	if o.steps == nil {
		o.steps = map[*int]*roworder.Step{}
	}
	if o.steps[tasks] == nil {
		o.steps[tasks] = new(roworder.Step)
	}
	return o.steps[tasks]
}

func (o *ordering) stepsAt(at []*int) (all []*roworder.Step) {
	for _, tasks := range at {
		all = append(all, o.stepAt(tasks))
	}
	return all
}

// orderOf returns the step of an exchange, in which its operator declares the order that it needs and emits. If it needs
// one, its senders must use rec.send, and must not combine values in a batch that sorts them.
func (p *Pipeline) orderOf(e *plan.Exchange) *roworder.Step {
	return p.inflows.order.stepAt(&e.Parallel)
}

// aggregateNeeds returns the order on which the results of an aggregate depend.
func aggregateNeeds(columns []state.Column, windows *plan.Windows) roworder.Need {
	dependsOnOrder := func(c state.Column) bool {
		f := aggfunc.OfColumn(c)
		return f == nil || f.Order.Selects() // nothing is known about the user's own aggregators
	}
	if windows.Counts() || slices.ContainsFunc(columns, dependsOnOrder) {
		return roworder.KeyOrder
	}
	return roworder.AnyOrder
}

// sinkOrder says whether and how the records of a sink are sorted.
type sinkOrder struct {
	roworder.Step
	// byRecord is set for a user's target, whose keys show only in its records.
	byRecord bool
	exchange int // the index of the exchange that sorts them; 0 if there is none
}

// deleteCheck reports whether a target is an UpsertTarget, and returns the error of its DeleteEncoder.
type deleteCheck func() (isUpsertTarget bool, err error)

func newSinkOrder(from *flow, target anyTarget, deletes deleteCheck) *sinkOrder {
	o := new(sinkOrder)
	o.Inputs = from.p.inflows.order.stepsAt(from.at)
	o.Needs = roworder.KeyOrder
	if need, declared := roworder.NeedOf(target); declared {
		o.Needs = need
	} else if ok, err := deletes(); !ok {
		o.byRecord = true
	} else if err != nil { // it has no key to delete by
		o.Needs = roworder.PartitionOrder
	}
	return o
}

// sorts reports whether a record with the given key goes through the exchange.
func (o *sinkOrder) sorts(key []byte) bool {
	if !o.Sorts {
		return false
	}
	return key != nil || !o.byRecord || !o.FollowsShuffle()
}

// planOrder decides which exchanges and sinks sort their input, and adds the exchanges of those sinks.
func (p *Pipeline) planOrder(pl *plan.Plan) {
	o := &p.inflows.order
	roworder.Analyze(p.orderSteps())
	for _, s := range p.sources {
		s.plan.OrderMatters = o.stepAt(&s.plan.Parallel).OrderMatters
	}
	o.byExchange = map[int]*roworder.Step{}
	o.byStage = map[string]roworder.Emission{}
	for i, e := range p.exchanges {
		step := p.orderOf(e)
		first := e
		isStamped := slices.Contains(p.stamping.tables, i)
		if isStamped {
			first = p.exchanges[i-1]
		}
		for _, s := range p.sources {
			if step.NeedsOrderOf(o.stepAt(&s.plan.Parallel)) && (!isStamped || !s.plan.Stamped) {
				s.plan.OrderedExchanges = append(s.plan.OrderedExchanges, e.Name)
			}
		}
		first.Ordered = step.Sorts
		o.byExchange[i] = step
		if e.Next != nil {
			o.byStage[e.Name] = step.Emits
		}
		name := e.Name
		if rows := e.Rows(); rows != nil {
			name = rows.Schema.Name
		}
		p.reportOrder(name, step)
	}
	for _, s := range p.sinks {
		if s.order == nil { // that of the dead letters
			continue
		}
		p.reportOrder("sink "+s.plan.Name, &s.order.Step)
		if s.order.Needs == roworder.KeyOrder && !s.upsert {
			p.report.dependsOnBatches(new("sink "+s.plan.Name), roworder.CausePartitions)
		}
		if s.order.Sorts && s.order.exchange == 0 { // a compilation that has failed may have added it
			s.order.exchange = len(p.exchanges)
			p.exchanges = append(p.exchanges, sinkorder.NewExchange(s.plan.Name, s.index))
		}
	}
	pl.Exchanges = p.exchanges
}

// orderSteps connects the steps of the pipeline, and returns each after its inputs.
func (p *Pipeline) orderSteps() (all []*roworder.Step) {
	o := &p.inflows.order
	for _, s := range p.sources {
		all = append(all, o.stepAt(&s.plan.Parallel))
	}
	all = append(all, o.persistResults...)
	for i, e := range p.exchanges {
		step := p.orderOf(e)
		step.Inputs = append(step.Inputs, o.stepsAt(p.inflows.tasks[i])...)
		all = append(all, step)
	}
	for _, s := range p.sinks {
		if s.order != nil {
			all = append(all, &s.order.Step)
		}
	}
	return append(all, o.persistInputs...)
}

func (p *Pipeline) reportOrder(name string, step *roworder.Step) {
	for _, cause := range step.Causes {
		p.report.dependsOnBatches(&name, cause)
	}
}

package engine

import (
	"cmp"
	"errors"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// timerClocks is the number of clocks that timers can have: plan.ClockEvent and plan.ClockBatch.
const timerClocks = 2

// updaterDef is an updater of any type.
type updaterDef struct {
	order     updaterOrder
	group     *group
	name      string
	valueType reflect.Type
	results   *node

	onRecord     *probe.Function
	handlers     [timerClocks]*probe.Function // by clock; nil for none
	newFunctions func() updater.Functions

	// These are mistakes in the arguments.
	hasNilFunction, repeatsHandler bool

	// These are set by declare.
	values                 *value.AnyRow
	recordWire, resultWire *value.AnyWire

	maps []*mapDef // sorted by name
}

//go:noinline
func (d *updaterDef) addHandler(clock plan.Clock, isNil bool, f *probe.Function) {
	d.hasNilFunction = d.hasNilFunction || isNil
	d.repeatsHandler = d.repeatsHandler || d.handles(clock)
	d.handlers[clock] = f
}

func (d *updaterDef) handles(clock plan.Clock) bool { return d.handlers[clock] != nil }

// needs reports whether the updater follows a clock.
func (d *updaterDef) needs(clock plan.Clock) bool {
	endsWindows := d.group.windows != nil && d.windowClock() == clock
	return d.handles(clock) || endsWindows || d.order == timeOrder && clock == plan.ClockEvent
}

func (d *updaterDef) windowClock() plan.Clock {
	if d.group.windows.ByEventTime() {
		return plan.ClockEvent
	}
	return plan.ClockBatch
}

// check checks the arguments, and creates the codecs.
func (d *updaterDef) check() error {
	in, windows := d.group.in, d.group.windows
	switch {
	case windows.settings().Keyed():
		return errors.New("its input has sessions or count windows; use tumbling or sliding windows, or GroupBy and timers")
	case windows != nil && (windows.hasRetention || windows.HidesOpen):
		return errors.New("its values end with their windows; remove the options Retention and HideOpenWindows")
	case windows != nil && (windows.HasLateness() || windows.Early != nil):
		return errors.New("AllowedLateness and EarlyResults are only for aggregates; remove them, or use Aggregate")
	case d.hasNilFunction:
		return errors.New("a function is nil")
	case d.repeatsHandler:
		return errors.New("two timer handlers have the same clock; pass at most one OnTimer and one OnTimerByBatch")
	case d.order == timeOrder && !in.timed:
		return errors.New("its input has no event time; call EventTime on each source, or use UpdateByKey")
	case d.order == timeOrder && d.handles(plan.ClockBatch):
		return errors.New("timers in batch time cannot be ordered by event time; pass OnTimer, or use UpdateByKey")
	case d.order == timeOrder && d.needs(plan.ClockBatch):
		return errors.New("windows in batch time cannot be ordered by event time; remove ByBatchTime, or use UpdateByKey")
	case d.handles(plan.ClockEvent) && !in.timed:
		return errors.New("its input has no event time; call EventTime on each source, or use OnTimerByBatch")
	}
	var errValues, errRecords, errResults error
	d.values, errValues = value.AnyRowOf(d.valueType)
	d.recordWire, errRecords = value.AnyWireOf(in.n.of.Type)
	d.resultWire, errResults = value.AnyWireOf(d.results.of.Type)
	return cmp.Or(errValues, errRecords, errResults)
}

// declare adds the updater to the pipeline, and returns its table and the flow of its results.
func (d *updaterDef) declare() (*tableDef, *flow) {
	g, name := d.group, d.name
	p := g.in.p
	o := newOperator(name, input{p, g.in.sources, g.in.trail, g.in.timed})
	table := &tableDef{p: p, name: name}
	results := o.outputAt(d.results)
	err := d.check()
	if err != nil {
		p.errorf("%s %s: %w", d.order, name, err)
	}
	if err != nil || !g.isValid { // GroupBy has recorded an invalid key
		return table, results
	}
	label := "updater " + name
	p.watch(&label, d.onRecord)
	for _, handler := range d.handlers {
		if handler != nil {
			p.watchAs("timer handler", &label, handler)
		}
	}
	d.install(o)
	d.registerTypes(o)
	d.reportBatches()
	d.send(o)

	results.timed = o.timed && !d.handles(plan.ClockBatch)
	results.trail.state = name
	if d.order == timeOrder || g.windows.settings().ByEventTime() {
		results.trail.lateRows.rejecter = label
	}
	table.moving = o.e.Rows()
	table.rows = &stateRows{
		p: p, name: name, exchange: o.e, sources: o.sources, trail: g.in.trail, rows: newNode[stateRow](""), updater: d,
	}
	stage := &updaterStage{results: anyStream{results, d.results}, wire: d.resultWire, rows: table.rows.rows}
	o.e.Next = func() plan.StageTask { return stage.newTask(o.e) }
	return table, results
}

// install adds the updater's exchanges and states.
func (d *updaterDef) install(o *operator) {
	p, g := o.p, d.group
	s := updater.Settings{
		Values: state.Schema{Name: d.name, Kind: "rows", Key: g.codec.Columns(), Values: d.values.Columns()},
		Clock:  plan.ClockBatch, InTimeOrder: d.order == timeOrder, Functions: d.newFunctions,
	}
	if g.windows != nil {
		s.Windows = &updater.Windows{Clock: d.windowClock()}
		s.Values.Key = append(updater.WindowColumns(), s.Values.Key...)
	}
	if d.needs(plan.ClockEvent) {
		s.Clock = plan.ClockEvent
		if d.needs(plan.ClockBatch) {
			s.Alarm = updater.NewAlarm(s.Values, len(p.exchanges)+1)
		}
	}
	clocks := []*plan.State{updater.Install(o.e, s)}
	step := d.step()
	o.add(step)
	if s.Alarm != nil {
		p.exchanges = append(p.exchanges, s.Alarm.Exchange)
		p.inflows.add(s.Alarm.Index, []*int{&o.e.Parallel})
		clocks = append(clocks, s.Alarm.Exchange.OwnState())
	}
	p.define(g.in.trail, d.name, step)
	for _, timers := range clocks {
		p.define(g.in.trail, timers.Schema.Name, step)
		if timers.Clock == plan.ClockEvent {
			p.timed[timers] = o.sources
		} else if d.handles(plan.ClockBatch) {
			for _, source := range o.sources {
				timers.AwaitedSources = append(timers.AwaitedSources, source.plan.ID)
			}
		}
	}
}

// step describes the updater in the plan.
func (d *updaterDef) step() string {
	step := "update by key"
	if w := d.group.windows; w != nil {
		step += " and window " + w.Shape.String()
	}
	if d.handles(plan.ClockEvent) {
		step += plantext.EventTimersMark
	}
	if d.handles(plan.ClockBatch) {
		step += plantext.BatchTimersMark
	}
	if d.order == timeOrder {
		step += ", in time order"
	}
	return step
}

func (d *updaterDef) registerTypes(o *operator) {
	schema := o.e.Rows().Schema
	records := d.group.in.n.of.Type
	o.p.storesTable(d.name, d.group.key.typ, d.valueType, schema.Values)
	o.p.noteSent(o.e, records)
	o.p.noteSent(o.e, d.results.of.Type)
	if d.order == timeOrder {
		o.p.storesRecords(d.name, len(schema.Key), records)
	}
}

// reportBatches reports how the results depend on batch boundaries.
func (d *updaterDef) reportBatches() {
	report := &d.group.in.p.report
	report.appendOnly(d.name)
	if d.order == timeOrder {
		report.dependsOnBatches(&d.name, lateByBatches)
		return
	}
	report.dependsOnBatches(&d.name, arrivalOrder)
	if d.handles(plan.ClockEvent) || d.handles(plan.ClockBatch) {
		report.dependsOnBatches(&d.name, "a key's due timers fire after all its records in a batch")
	}
	switch w := d.group.windows; {
	case w == nil:
	case w.ByEventTime():
		report.dependsOnBatches(&d.name, lateByBatches)
	default:
		report.dependsOnBatches(&d.name, "its windows follow the batch timestamp")
	}
}

// refusesWindows records an error and returns true if a function that reads a table by its keys gets one with windows.
func refusesWindows(t *tableDef, function string) bool {
	if t.rows == nil || t.rows.updater == nil || t.rows.updater.group.windows == nil {
		return false
	}
	t.p.errorf("%s: table %s has a value for each window and key; emit what you need from the updater's functions", function, t.name)
	return true
}

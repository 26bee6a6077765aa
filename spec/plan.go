package spec

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/internal/windowop"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

func (o *output) exchange() *plan.Exchange {
	merge := agg.Merger(o.schema.Values)
	e := &plan.Exchange{Name: o.name, Merge: merge, FormatKey: value.KeyText}
	switch {
	case o.late != nil:
		e.Parallel = o.late.derived.parallel
		if o.derived != nil && o.derived.parallel > 0 && (e.Parallel == 0 || o.derived.parallel < e.Parallel) {
			e.Parallel = o.derived.parallel
		}
		e.Next = func() plan.StageTask { return newSessionStage(o) }
	case o.derived != nil:
		e.Parallel = o.derived.parallel
		e.Next = func() plan.StageTask { return newStage(o.derived) }
	}
	update := func(dst, old, delta []byte) ([]byte, error) {
		if old == nil {
			return append(dst, delta...), nil
		}
		return merge(dst, old, delta)
	}
	switch {
	case !o.kept:
	case o.window.keyed():
		o.operate(e, windowop.Aggregate{Merge: merge, Update: update})
	default:
		e.State = &plan.State{
			Schema: o.schema, Mergeable: o.mergeable(), Emit: o.emits, TimeSources: o.timeSources, Zero: o.zero,
			Update: func(dst, old, delta []byte) ([]byte, bool, error) {
				v, err := update(dst, old, delta)
				return v, true, err
			},
		}
		if o.window != nil && o.window.shape.BatchTime() {
			e.State.Clock = plan.ClockBatch
		}
		if o.ttl != nil {
			o.expire(e)
		}
	}
	return e
}

// operate makes an exchange's operator sort the rows into windows.
func (o *output) operate(e *plan.Exchange, does windowop.Aggregate) {
	w := o.window
	e.Merge = nil
	e.State = &plan.State{Schema: o.open, TimeSources: o.timeSources}
	e.Output = &plan.State{Schema: o.schema, Zero: o.zero}
	if w.shape.Kind() == window.OfSession {
		step := o.stream.windowLabel()
		e.Output.Gap = w.shape.Size()
		if w.shape.BatchTime() {
			e.State.Clock = plan.ClockBatch
		}
		e.Operator = func() plan.Operator {
			return &windowop.Session{Aggregate: does, Step: step, Gap: w.shape.Size(), Retention: w.retention, ByBatch: w.shape.BatchTime(), Emit: o.emits, SendLate: o.late != nil}
		}
		return
	}
	e.State.Clock = plan.ClockBatch
	n, every := w.shape.Values()
	e.Operator = func() plan.Operator {
		return &windowop.Count{Aggregate: does, N: n, Every: every, Retention: w.retention, Emit: o.emits}
	}
}

// mergeable tells of a state that is written without being read.
func (o *output) mergeable() bool {
	return o.exact() && o.derived == nil && !o.looked && !o.outside && o.ttl == nil
}

// zero returns the cells of a value that no record has reached.
func (o *output) zero() []byte {
	var cells []byte
	for i := range o.values {
		a := newAccumulator(&o.values[i])
		a.grow(1)
		cells = a.append(cells, 0)
	}
	return cells
}

// exact tells whether the aggregates' merge is associative to the last bit.
func (o *output) exact() bool {
	for _, v := range o.values {
		if !v.exact() {
			return false
		}
	}
	return true
}

// finishOutputs completes the outputs once all sources have been checked: their schemas and the indices that plans use.
func (c *typeChecker) finishOutputs() {
	for _, o := range c.outputs {
		if o.kept {
			o.schema.Name, o.schema.Kind = o.stream.state, "aggregate"
			if o.stream.table {
				o.schema.Kind = "rows"
			}
		}
		if o.join != nil && o.join.timed {
			o.schema.Name, o.schema.Kind = o.stream.joinState(o.step), "opaque"
			o.timeSources = c.indices(o.roots())
		}
		for _, v := range o.values {
			o.schema.Values = append(o.schema.Values, v.column())
		}
		for _, t := range o.table {
			o.schema.Values = append(o.schema.Values, state.Column{Name: t.name, Type: t.typ.Kind.String()})
		}
		if o.ttl != nil {
			o.open = windowop.ExpiringSchema(o.schema)
			if o.ttl.events() {
				o.timeSources = c.indices(o.roots())
			}
		}
		if w := o.window; w != nil {
			o.groupBy = o.schema.Key
			switch w.shape.Kind() {
			case window.OfTime:
				o.schema.Window = w.time
				o.schema.Key = append(w.time.Columns(), o.schema.Key...)
			case window.OfSession:
				o.open, o.schema = windowop.SessionSchemas(o.schema.Name, o.groupBy, o.schema.Values)
			case window.OfCount:
				o.open, o.schema = windowop.CountSchemas(o.schema.Name, o.groupBy, o.schema.Values)
			}
			if w.events() {
				o.timeSources = c.indices(o.roots())
			}
		}
	}
	// Rows are made of those before them.
	for _, o := range slices.Backward(c.outputs) {
		if o.late != nil {
			o.late.derived.propagate()
			o.late.propagateJoin()
		}
		if o.derived != nil {
			o.derived.propagate()
		}
		if o.join != nil {
			o.propagateJoin()
			if o.join.timed {
				o.schema.Values = o.waiting()
			}
		}
	}
	for _, s := range c.sources {
		s.propagate()
	}
}

// indices are the numbers of sources in a plan.
func (c *typeChecker) indices(of []*source) []int {
	var all []int
	for i, s := range c.sources {
		if slices.Contains(of, s) {
			all = append(all, i)
		}
	}
	return all
}

func (s *source) propagate() {
	for _, b := range s.branches {
		b.propagate()
	}
}

// propagate marks what the columns in use are made from, the innermost rows first.
func (b *branch) propagate() {
	for _, c := range b.children {
		c.propagate()
	}
	if b.leaf != nil {
		for _, l := range b.leaf.late {
			l.propagate()
		}
	}
	if b.join != nil {
		for _, l := range b.join.late {
			l.propagate()
		}
	}
	for _, o := range slices.Backward(b.ops) {
		if o.next != nil {
			o.next.propagate()
		}
		if o.table != nil {
			for _, g := range o.reads {
				if o.frame.cols[g.into].used {
					o.table.cols[g.from].used = true
				}
			}
		}
	}
}

// text writes a stream, a line for each step.
func (s *streamDecl) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "stream %s from %s\n", s.name, strings.Join(slices.Sorted(slices.Values((&node{list: s.from}).texts())), ", "))
	for _, st := range s.steps {
		fmt.Fprintf(&b, "  %s\n", st.text(s))
	}
	return b.String()
}

// text writes a step in one line, without what has no effect on the results.
func (st *stepDecl) text(s *streamDecl) string {
	var parts []string
	switch st.op {
	case "filter":
		return "filter " + st.exprs[0].e.String()
	case "set", "flat_map", "answer":
		for _, x := range st.exprs {
			parts = append(parts, x.name+" = "+x.e.String())
		}
	case "keep", "drop", "group_by", "distinct":
		parts = st.n.texts()
	case "lookup":
		return lookupText(st)
	case "latest":
		return latestText(st)
	case "window":
		return windowText(st)
	case "join":
		return joinText(st)
	case "sort", "limit", "repartition":
		return relayText(st)
	case "aggregate":
		for _, a := range st.aggs {
			parts = append(parts, a.name+" = "+a.n.text)
		}
		if x := st.expiry(); x != nil {
			parts = append(parts, x.text())
		}
		text := "aggregate " + strings.Join(parts, ", ") + " in state " + s.state
		if st.emit != nil {
			text += " emits " + st.emit.text
		}
		return text
	case "batch_aggregate":
		for _, a := range st.aggs {
			parts = append(parts, a.name+" = "+a.n.text)
		}
	}
	return st.op + " " + strings.Join(parts, ", ")
}

func columnsText(cols []state.Column) string {
	var parts []string
	for _, c := range cols {
		parts = append(parts, c.Name+" "+c.Type)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// fieldsInUse lists the columns that are decoded for a source.
func (c *typeChecker) fieldsInUse(source int) string {
	var all []string
	for _, col := range c.sources[source].root.cols {
		if (col.used || col.check) && (col.origin == fromDocument || col.origin == fromMeta) {
			all = append(all, col.name)
		}
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, ", ")
}

// finish completes a pipeline in which no problem was found. It may report problems of peeks.
func (c *typeChecker) finish() {
	for _, d := range c.m.outside {
		c.keeping(d.name).outside = true
	}
	for _, q := range c.queries {
		q.c.finishOutputs()
	}
	c.finishOutputs()
	c.resolvePeeks()
}

// keeping returns the output that keeps a state.
func (c *typeChecker) keeping(name string) *output {
	return c.outputs[slices.IndexFunc(c.outputs, func(o *output) bool { return o.kept && o.stream.state == name })]
}

// stateSchema returns the schema of a state that a stream keeps. It is valid after finish.
func (c *typeChecker) stateSchema(name string) state.Schema { return c.keeping(name).schema }

// connect attaches the connectors: sources and static tables in the order of the model, sinks sorted by name.
func (c *typeChecker) connect(sources []plan.Source, statics []plan.Static, sinks []plan.Sink) {
	c.planSources, c.planStatics, c.planSinks = sources, statics, sinks
}

// compile returns a new plan with the sources, exchanges, sinks, static tables and queries.
func (c *typeChecker) compile() *plan.Plan {
	pl := &plan.Plan{}
	for i, src := range c.planSources {
		src.NewTask, src.Parallel = func() plan.Task { return newTask(c.sources[i]) }, c.sources[i].parallel
		pl.Sources = append(pl.Sources, &src)
	}
	for _, o := range c.outputs {
		switch {
		case o.join != nil:
			pl.Exchanges = append(pl.Exchanges, o.joinExchange())
		case o.stream.table:
			e := plan.Table(o.name, o.schema)
			if o.ttl != nil {
				o.expire(e)
			}
			pl.Exchanges = append(pl.Exchanges, e)
		default:
			pl.Exchanges = append(pl.Exchanges, o.exchange())
		}
	}
	for _, s := range c.planSinks {
		pl.Sinks = append(pl.Sinks, &s)
	}
	for i, s := range c.planStatics {
		s.Build = c.statics[i].build
		pl.Statics = append(pl.Statics, &s)
	}
	for _, q := range c.queries {
		pl.Queries = append(pl.Queries, q.plan())
	}
	slices.SortFunc(pl.Queries, func(a, b *plan.Query) int { return strings.Compare(a.Name, b.Name) })
	return pl
}

// lines describe the streams and the stages between them for people.
func (c *typeChecker) lines() []string {
	var lines []string
	for _, s := range c.m.streams {
		if s.table {
			lines = append(lines, fmt.Sprintf("table %s from %s: %s", s.name, s.from[0].text, s.steps[0].text(s)))
			continue
		}
		lines = append(lines, fmt.Sprintf("stream %s from %s", s.name, strings.Join((&node{list: s.from}).texts(), ", ")))
		peeks := s.peeks
		for i := range len(s.steps) + 1 {
			for len(peeks) > 0 && peeks[0].before == i {
				lines, peeks = append(lines, "  "+peeks[0].text()), peeks[1:]
			}
			if i < len(s.steps) {
				lines = append(lines, "  "+strconv.Itoa(i+1)+" "+s.steps[i].text(s))
			}
		}
	}
	for _, o := range c.outputs {
		if o.join != nil {
			if r := o.join.relay; r != nil {
				lines = append(lines, fmt.Sprintf("stage %s: %s; of each batch; %s", o.name, relayText(o.stream.steps[o.step]), r.tasks()))
				continue
			}
			if l := o.join.lookup; l != nil {
				lines = append(lines, fmt.Sprintf("stage %s: %s; as the batch has left the state; rows keep their order", o.name, lookupText(o.stream.steps[o.step])))
				continue
			}
			line := fmt.Sprintf("stage %s: %s; ", o.name, joinText(o.stream.steps[o.step]))
			if o.join.timed {
				line += "rows wait in state " + o.schema.Name
			} else {
				line += "of each batch"
			}
			lines = append(lines, fmt.Sprintf("%s; %d shards", line, plan.DefaultShards))
			continue
		}
		if !o.kept {
			what := columnsText(o.schema.Values) + " by "
			if o.stream.steps[o.step].op == "distinct" {
				what = "distinct "
			}
			lines = append(lines, fmt.Sprintf("stage %s: %s%s; of each batch; %d shards", o.name, what, columnsText(o.schema.Key), plan.DefaultShards))
			continue
		}
		how := "read, changed and written"
		switch {
		case o.window.keyed():
			how = "open windows in " + windowop.KeptName(o.schema.Name)
		case o.stream.table:
			how = "the last rows"
		case o.mergeable():
			how = "written as merge operands"
		}
		if o.ttl != nil {
			how += "; expire: " + o.ttl.text()
		}
		switch {
		case o.derived == nil:
		case o.emits == plan.EmitCloses:
			how += "; rows are sent on when their windows close"
		default:
			how += "; rows that change are sent on"
		}
		lines = append(lines, fmt.Sprintf("state %s: %s by %s; %s; %d shards", o.schema.Name, columnsText(o.schema.Values), columnsText(o.schema.Key), how, plan.DefaultShards))
	}
	return lines
}

package spec

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/names"
	"github.com/tridentd/tridentd/internal/plan"
)

func streamField() *field {
	return &field{name: "stream", kind: kindObject, fields: []*field{
		{
			name: "from", kind: kindList, required: true, item: &field{kind: kindName}, example: "from: [orders, returns]",
			doc: "The source or stream whose rows this stream takes. A list merges them: every row of each.",
		},
		{name: "parallelism", kind: kindInt, min: 1, def: "all cores", doc: "How many of the tasks that the stream's steps run in may work at once: of partitions of its sources, or of a stage. It spares memory, or a server that a function asks; no result depends on it. Where several streams begin at a source, the least bound counts."},
		{name: "steps", kind: kindList, required: true, item: stepField(), doc: "What is done with each row, in this order. A step is one operator and its options."},
	}}
}

func stepField() *field {
	return &field{name: "step", kind: kindObject, fields: slices.Concat([]*field{
		{name: "filter", kind: kindExpr, operator: true, example: `filter: dep_delay != nil`, doc: "Keeps the rows for which the expression is true. Null counts as false."},
		{name: "set", kind: kindMap, keys: kindField, item: &field{kind: kindExpr}, operator: true, example: "set:\n  airline: al.name", doc: "Sets fields to the values of expressions, which see the row as it was before the step. The row's other fields stay; an existing field of the same name is replaced."},
		{name: "keep", kind: kindList, item: &field{kind: kindRef}, operator: true, doc: "Drops all fields but these."},
		{name: "drop", kind: kindList, item: &field{kind: kindRef}, operator: true, doc: "Drops these fields."},
		{name: "flat_map", kind: kindMap, keys: kindField, item: &field{kind: kindExpr}, operator: true, example: "flat_map:\n  word: split(lower(value), \" \")", doc: "Makes one row for each element of a list; the element is in the named field, the other fields stay. An empty list gives no row."},
		lookupField(),
		windowField(),
		{name: "group_by", kind: kindList, item: &field{kind: kindRef}, operator: true, doc: "The fields by which the following aggregate groups the rows. Null is a group of its own."},
		{name: "aggregate", kind: kindMap, keys: kindField, item: &field{kind: kindAggregate}, operator: true, example: "aggregate:\n  flights: count()\n  worst: max(dep_delay)", doc: "Keeps the named aggregates of each group in a state. It is the last step of a stream."},
		{name: "state", kind: kindName, of: "aggregate", def: "the stream's name", doc: "The state's name."},
		{name: "emit", kind: kindEnum, of: "aggregate", enum: []string{"closed", "updates"}, def: "closed with windows, updates without", doc: "Which rows the streams that begin at this stream take: `closed`, those of each window once it closes; `updates`, those that a batch changed, with their new values."},
	}, ttlFields("aggregate"), []*field{
		{name: "batch_aggregate", kind: kindMap, keys: kindField, item: &field{kind: kindAggregate}, operator: true, example: "batch_aggregate:\n  n: count()", doc: "Makes one row for each group of what a batch brings, with the group's fields and the named aggregates; the steps behind it work on these rows. What they come to depends on where batches begin and end."},
		{name: "distinct", kind: kindList, item: &field{kind: kindRef}, operator: true, example: "distinct: [user, page]", doc: "Makes one row for each combination of these fields in what a batch brings, with these fields only."},
		joinField(),
		sortField(),
		limitField(),
		peekField(),
		repartitionField(),
		stepPolicyField(),
	})}
}

func joinField() *field {
	return &field{name: "join", kind: kindObject, operator: true, doc: "Brings the rows together with those of another source or stream that have equal fields: by `within` those whose event times lie at most so far apart, without it those of the same batch. The other row's fields are then `as.field`; where an outer join has none they are null.", fields: []*field{
		{name: "with", kind: kindName, required: true, doc: "The source or stream whose rows are joined to this stream's."},
		{name: "kind", kind: kindEnum, enum: []string{"inner", "left", "right", "full", "anti"}, def: "inner", doc: "Which rows are sent on: `inner`, pairs; `left`, also this stream's rows without a partner; `right`, also the other's; `full`, also both; `anti`, only this stream's rows without a partner."},
		{name: "on", kind: kindMap, keys: kindRef, item: &field{kind: kindRef}, required: true, example: "on: {id: order}", doc: "The fields that must be equal: this stream's, then the other's. Null equals null."},
		{name: "within", kind: kindDuration, def: "none: in the same batch", example: "within: 24h", doc: "How far apart the event times of two rows may lie, in either direction. Rows wait in a state until the watermark has passed their time by this; a row is late, and goes to `_rejected`, if its time lies before the watermark that the batch before left."},
		{name: "as", kind: kindField, def: "none, with `anti`", doc: "The name under which the other row's fields are seen."},
		{name: "late", kind: kindName, def: "none", doc: "With `within`: the name of a stream that late rows of this stream go to, instead of `_rejected`: other streams can begin at it."},
		{name: "late_with", kind: kindName, def: "none", doc: "The same for late rows of the other stream."},
	}}
}

func windowField() *field {
	return &field{name: "window", kind: kindObject, operator: true, doc: "Sorts the rows into windows; the aggregate that follows keeps one row for each window and group. By event time a row is late, and goes to `_rejected`, if no window that it lies in ends after the watermark that the batch before left.", fields: []*field{
		{name: "tumbling", kind: kindDuration, operator: true, min: 1, example: "tumbling: 1h", doc: "Windows of this length, one behind the other. They are aligned to 1970-01-01T00:00:00Z."},
		{name: "sliding", kind: kindDuration, operator: true, min: 1, example: "sliding: 1h", doc: "Windows of this length, of which one begins every so often (`every`)."},
		{name: "session", kind: kindDuration, operator: true, min: 1, example: "session: 30m", doc: "Windows that the rows of a group make: rows less than this far apart belong together. A window begins at its first row's time and ends this long after that of its last."},
		{name: "count", kind: kindInt, operator: true, min: 1, example: "count: 100", doc: "Windows of so many rows of a group, in the order in which they are read."},
		{name: "every", kind: kindString, def: "none", example: "every: 5m", doc: "How often a sliding window begins, a duration; with `count`, every how many rows one does."},
		{name: "offset", kind: kindDuration, def: "0s", doc: "Moves the borders of tumbling and sliding windows."},
		{name: "zone", kind: kindString, def: "UTC", example: "zone: Europe/Berlin", doc: "The time zone whose clocks show the borders of tumbling and sliding windows: days begin at midnight there, and have 23 or 25 hours when the clocks change."},
		{name: "by", kind: kindEnum, enum: []string{"event", "batch"}, def: "event", doc: "The time that tumbling and sliding windows and sessions go by: the rows' own (`time` of the source), or the batches' clock, by which nothing is late."},
		{name: "late", kind: kindName, def: "none", doc: "The name of a stream that late rows go to, instead of `_rejected`: other streams can begin at it. For windows that go by event time."},
		{name: "retention", kind: kindDuration, def: "7d", min: 1, doc: "How long a closed window's rows are kept, in batch time; for sessions, in event time."},
	}}
}

// streamDecl is one of `streams`.
type streamDecl struct {
	name  string
	at    pos
	from  []*node
	steps []*stepDecl
	peeks []*peekDecl
	state string // of its aggregate; empty without one
	table bool   // it is a table of latest values
	// parallel bounds how many of the tasks that its steps run in work at once; 0: nothing does.
	parallel int
	query    bool // it is the steps of a query
}

// stepDecl is one step. Which fields are in use depends on op.
type stepDecl struct {
	op    string
	at    pos // of the operator's name
	label string
	n     *node
	exprs []exprDecl
	aggs  []aggDecl
	state *node
	emit  *node
	onBad *node // nil: it has no policy of its own
	// ttl and ttlBy say when the rows of its state expire; nil: they don't.
	ttl, ttlBy *node
	// filter holds the condition of a table's removals; empty: none.
	filter []exprDecl
}

// exprDecl is an expression and the field that takes its value.
type exprDecl struct {
	name string
	n    *node
	e    *expr.Expr
}

// aggDecl is one aggregate of an aggregate step.
type aggDecl struct {
	name string
	n    *node
	call *expr.Aggregate
}

// aggregates tells whether the stream ends in a state.
func (s *streamDecl) aggregates() bool { return s.state != "" }

func (m *model) stream(name string) *streamDecl {
	for _, s := range m.streams {
		if s.name == name {
			return s
		}
	}
	return nil
}

// lates lists the names that a step gives to streams of late rows: of a join first this stream's, then the other's; nil where it gives none.
func (st *stepDecl) lates() []*node {
	switch st.op {
	case "window":
		return []*node{st.n.get("late")}
	case "join":
		return []*node{st.n.get("late"), st.n.get("late_with")}
	}
	return nil
}

// late returns the stream with a step whose late rows are a stream of that name, the step, and the side of it that they come to.
func (m *model) late(name string) (s *streamDecl, step, side int) {
	for _, s := range m.streams {
		for i, st := range s.steps {
			for side, n := range st.lates() {
				if n != nil && n.text == name {
					return s, i, side
				}
			}
		}
	}
	return nil, 0, 0
}

// before returns the stream that a name stands for, as a whole or for its late rows; nil for a source.
func (m *model) before(name string) *streamDecl {
	if s := m.stream(name); s != nil {
		return s
	}
	s, _, _ := m.late(name)
	return s
}

// exprError reports the mistakes that package expr found in n's text.
func (r *reporter) exprError(n *node, errs expr.Errors) {
	for _, e := range errs {
		r.add(n.place(e.Offset), e.Hint, "%s", e.Msg)
	}
}

func (b *modeler) stream(name string, n *node) *streamDecl {
	s := &streamDecl{name: name, at: n.keyAt}
	if f := n.get("from"); f != nil {
		s.from = f.list
	}
	if p := n.get("parallelism"); p != nil {
		s.parallel = int(min(p.num, math.MaxInt32))
	}
	for i, f := range s.from {
		if slices.ContainsFunc(s.from[:i], func(g *node) bool { return g.text == f.text }) {
			b.add(f.at, "", "%s is listed twice", f.text)
		}
	}
	steps := n.get("steps")
	if steps == nil {
		return s
	}
	lost := 0 // steps that are wrong, and keep their places
	for _, v := range steps.list {
		op, arg := v.operator()
		if own := v.get("on_bad_record"); own != nil && op != "" && !slices.Contains(fallible, op) {
			b.add(own.keyAt, "it is an option of "+strings.Join(fallible, ", "), "%s fails on no row, and takes no on_bad_record", op)
		}
		switch op {
		case "":
			lost++
			continue
		case "peek":
			b.peek(s, arg)
			continue
		}
		n := len(s.steps) + lost + 1
		st := &stepDecl{op: op, at: arg.keyAt, n: arg, label: stepLabel(name, n, op), onBad: v.get("on_bad_record")}
		switch op {
		case "filter":
			st.exprs = b.exprs(st.exprs, "", arg)
		case "set", "flat_map":
			for _, k := range arg.keys {
				st.exprs = b.exprs(st.exprs, k, arg.values[k])
			}
			if op == "flat_map" && len(arg.keys) > 1 {
				b.add(arg.values[arg.keys[1]].keyAt, "use two flat_map steps for all combinations", "flat_map makes one field")
			}
		case "lookup":
			if k := arg.get("key"); k != nil {
				for _, x := range k.list {
					st.exprs = b.exprs(st.exprs, "key", x)
				}
			}
		case "join":
			b.join(st)
		case "sort", "limit", "repartition":
			b.relay(st)
		case "distinct":
			// It groups, and the rows of the groups are what it is for: how many of each there were has no name.
			st.aggs = []aggDecl{{n: arg, call: &expr.Aggregate{Fn: "count"}}}
		case "aggregate", "batch_aggregate":
			if op == "aggregate" {
				st.state = v.get("state")
				s.state = name
				st.emit = v.get("emit")
				st.ttl, st.ttlBy = v.get("ttl"), v.get("ttl_by")
				if st.state != nil {
					s.state = st.state.text
				}
			}
			for _, k := range arg.keys {
				c := arg.values[k]
				call, err := b.functions.ParseAggregate(c.text)
				if err != nil {
					b.parseError(c, err)
					continue
				}
				st.aggs = append(st.aggs, aggDecl{name: k, n: c, call: call})
			}
		}
		s.steps = append(s.steps, st)
	}
	b.checkOrder(s, lost == 0)
	b.checkPeeks(s)
	return s
}

func (b *modeler) exprs(list []exprDecl, name string, n *node) []exprDecl {
	e, err := b.functions.Parse(n.text)
	if err != nil {
		b.parseError(n, err)
		e = unknown() // so that what uses the field isn't reported as well
	}
	return append(list, exprDecl{name: name, n: n, e: e})
}

// unknown stands for an expression that can't be parsed: any field may take its value.
func unknown() *expr.Expr {
	e, err := expr.Parse("nil")
	if err != nil {
		panic(err)
	}
	return e
}

func (b *modeler) parseError(n *node, err error) {
	errs, ok := errors.AsType[expr.Errors](err)
	if !ok {
		b.add(n.at, "", "%v", err)
		return
	}
	b.exprError(n, errs)
}

// checkOrder holds the steps against the order that the operators need. whole tells that none was left out.
func (b *modeler) checkOrder(s *streamDecl, whole bool) {
	var window, group *stepDecl
	for i, st := range s.steps {
		last := i == len(s.steps)-1
		switch st.op {
		case "window":
			if window != nil {
				b.add(st.at, "", "a second window")
			}
			window = st
		case "group_by":
			if group != nil {
				b.add(st.at, "list all fields in one group_by", "a second group_by")
			}
			group = st
		case "aggregate":
			if !last {
				b.add(s.steps[i+1].at, "", "steps behind an aggregate are not available yet")
				return
			}
		case "join", "sort", "limit", "repartition":
			for _, earlier := range []*stepDecl{window, group} {
				if earlier != nil {
					b.add(st.at, "move the "+earlier.op+" behind it", "between %s and its aggregate there can be no %s", earlier.op, st.op)
					break
				}
			}
		case "batch_aggregate", "distinct":
			if window != nil {
				b.add(window.at, "use aggregate, which keeps a row for each window", "a %s has no windows", st.op)
			}
			if st.op == "distinct" && group != nil {
				b.add(st.at, "list the fields under distinct", "distinct takes no group_by")
			}
			window, group = nil, nil
		default:
			if group != nil {
				b.add(st.at, "move it before the group_by", "between group_by and its aggregate there can be no %s", st.op)
			}
		}
	}
	if !whole || s.aggregates() {
		return
	}
	for _, st := range []*stepDecl{window, group} {
		if st != nil {
			b.add(st.at, "", "%s has no aggregate behind it", st.op)
		}
	}
}

// resolve finds what the streams begin at, and cycles.
func (b *modeler) resolve() {
	var all []string
	for _, s := range b.m.sources {
		all = append(all, s.name)
	}
	for _, s := range b.m.streams {
		all = append(all, s.name)
	}
	for _, s := range b.m.streams {
		all = append(all, b.lateNames(s)...)
	}
	known := func(from []*node) {
		for _, f := range from {
			up := b.m.before(f.text)
			if up != nil && up.table && b.m.source(f.text) == nil {
				b.add(f.at, "look rows up in it, or begin at "+up.from[0].text, "%s is a table", f.text)
				continue
			}
			if b.m.source(f.text) != nil || slices.Contains(b.broken, f.text) || up != nil {
				continue
			}
			hint := ""
			if near, ok := names.Nearest(f.text, all); ok {
				hint = "did you mean " + near + "?"
			}
			b.add(f.at, hint, "there is no source or stream %s", f.text)
		}
	}
	for _, s := range b.m.streams {
		known(s.references())
	}
	for _, s := range b.m.sinks {
		known(s.from)
	}
	state := map[string]int{} // 1: on the way, 2: done
	var walk func(s *streamDecl, path []string) bool
	walk = func(s *streamDecl, path []string) bool {
		path = append(path, s.name)
		state[s.name] = 1
		defer func() { state[s.name] = 2 }()
		for _, d := range b.m.dependencies(s) {
			up, f := d.on, d.n
			if state[up.name] == 2 {
				continue
			}
			if state[up.name] == 1 {
				i := slices.Index(path, up.name)
				b.add(f.at, "", "a cycle: %s", strings.Join(append(slices.Clone(path[i:]), up.name), " from "))
				continue
			}
			walk(up, path)
		}
		return true
	}
	for _, s := range b.m.streams {
		if state[s.name] == 0 {
			walk(s, nil)
		}
	}
}

// lateNames lists the streams of late rows that a stream makes.
func (b *modeler) lateNames(s *streamDecl) []string {
	var names []string
	for i, st := range s.steps {
		for side, n := range st.lates() {
			if n == nil {
				continue
			}
			begins := func(f *node) bool { return f.text == n.text }
			other, at, of := b.m.late(n.text)
			switch {
			case st.op == "join" && st.n.get("within") == nil:
				b.add(n.keyAt, "give the join a within, or leave it out", "nothing is late in a join within a batch")
			case b.m.source(n.text) != nil:
				b.add(n.at, "", "the stream of late rows has the name of source %s", n.text)
			case b.m.stream(n.text) != nil:
				b.add(n.at, "", "the stream of late rows has the name of stream %s", n.text)
			case other != s || at != i || of != side:
				b.add(n.at, "", "two streams of late rows are named %s", n.text)
			case !slices.ContainsFunc(b.m.streams, func(s *streamDecl) bool { return slices.ContainsFunc(s.references(), begins) }) &&
				!slices.ContainsFunc(b.m.sinks, func(s *sinkDecl) bool { return slices.ContainsFunc(s.from, begins) }):
				b.add(n.at, "without "+n.field.name+": they go to _rejected", "no stream begins at %s", n.text)
			}
			names = append(names, n.text)
		}
	}
	return names
}

// checkStates looks at the names of the states.
func (b *modeler) checkStates() {
	owner := map[string]*streamDecl{}
	kept := false
	for _, s := range b.m.streams {
		if !s.aggregates() {
			continue
		}
		kept = true
		last := &stepDecl{}
		if len(s.steps) > 0 {
			last = s.steps[len(s.steps)-1]
		}
		at := s.at
		if last.state != nil {
			at = last.state.at
		}
		if t := b.m.static(s.state); t != nil {
			b.add(at, "", "state %s is a static table (line %d)", s.state, t.at.line)
		}
		if o := owner[s.state]; o != nil {
			b.add(at, "name another one with state:", "state %s is kept by stream %s already", s.state, o.name)
			continue
		}
		owner[s.state] = s
	}
	for _, o := range b.m.outside {
		if owner[o.name] == nil && len(b.broken) == 0 {
			b.add(o.at, "name it at an aggregate, as in state: "+o.name, "no stream keeps a state %s", o.name)
		}
	}
	if !kept && len(b.m.sinks) == 0 && len(b.list) == 0 {
		b.add(pos{}, "end a stream in an aggregate, or add a sink", "no stream keeps a state, and there is no sink: the pipeline would do nothing")
	}
}

func stepLabel(stream string, n int, op string) string {
	return stream + " step " + strconv.Itoa(n) + " (" + op + ")"
}

// fallible are the steps that can fail on a row.
var fallible = []string{"filter", "set", "flat_map", "lookup", "aggregate", "batch_aggregate"}

func stepPolicyField() *field {
	f := onBadRecord("What happens to a row that this step fails on; for `" + strings.Join(fallible, "`, `") + "`.")
	f.def = "that of the source"
	return f
}

// stepPolicies are those of the steps that have their own.
func (m *model) stepPolicies() (all plan.StepPolicies) {
	for _, s := range m.streams {
		for _, st := range s.steps {
			if st.onBad != nil {
				all = append(all, plan.StepPolicy{Step: st.label, OnBad: onBadOf(st.onBad, plan.Stop)})
			}
		}
	}
	return all
}

// firstDead names a source or step that has the policy dead_letter; empty: none has.
func (m *model) firstDead() (what string, at pos) {
	for _, s := range m.sources {
		if s.onBad == plan.DeadLetter {
			return "source " + s.name, s.at
		}
	}
	for _, s := range m.streams {
		for _, st := range s.steps {
			if onBadOf(st.onBad, plan.Stop) == plan.DeadLetter {
				return st.label, st.onBad.at
			}
		}
	}
	return "", pos{}
}

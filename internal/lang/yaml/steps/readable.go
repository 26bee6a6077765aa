package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rules"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file makes updating streams readable by name. A reader takes the current results of the stream's last operator
// from its state, and runs the steps after it. Reading must not change what is stored, so a stream has only the
// operator's key and the fields that it keeps for later steps. A stream that has no later steps keeps all its fields.

// mayBeRead reports whether a stream has a step whose results can be read without a state of their own.
func (m *model) mayBeRead() bool {
	return slices.ContainsFunc(m.streams, func(s *streamDecl) bool {
		return slices.ContainsFunc(s.steps, func(st *stepDecl) bool { return slices.Contains([]string{"top_n", "join", "over", "dedup"}, st.name) })
	})
}

// streamEnd is the end of one path through a stream.
type streamEnd struct {
	stream *streamDecl
	env    *bind.Env
	// current says that the path is updating, or starts at a join that keeps all its rows.
	current  bool
	obstacle string       // why a reader cannot compute its rows; empty if one can
	fields   []rel.Column // set by fillEnds
}

// noteEnd remembers the rows that have the given name, unless a state has that name too.
func (c *typeChecker) noteEnd(name string, e *bind.Env) {
	s := c.m.stream(name)
	if s == nil || c.Failed() || c.outer != nil || strings.Contains(name, ".") || c.keeping(name) != nil {
		return
	}
	j, joins := e.Start.(*rel.Join)
	end := &streamEnd{
		stream: s, env: e,
		current: e.Rows().Updating() || joins && j.Unbounded && j.State.TTL == nil && !c.Builder.Of(j).Updating(),
	}
	c.ends = append(c.ends, end)
	end.obstacle = end.findObstacle()
}

func (c *typeChecker) endsOf(s *streamDecl) []*streamEnd {
	return slices.DeleteFunc(slices.Clone(c.ends), func(end *streamEnd) bool { return end.stream != s })
}

// steps lists the steps of the path after its operator.
func (end *streamEnd) steps() (all []rel.RowStep) {
	for s, ok := end.env.Node.(rel.RowStep); ok; s, ok = s.Own().From.(rel.RowStep) {
		all = append(all, s)
	}
	return all
}

func (end *streamEnd) findObstacle() string {
	if !end.current {
		return "some of its rows are append-only, and those are not stored"
	}
	switch op := end.env.Start.(type) {
	case *rel.Dedup:
		return "a dedup with keep: last stores only keys"
	case *rel.StateLookup:
		return "what its lookup in " + op.In.Base().State.Name + " has found is not stored"
	case rel.Operator:
		if rel.Forwards(op) {
			return "its rows pass through a repartition"
		}
		if rel.Retention(op) > 0 {
			return op.Base().Stream + " drops its rows when their retention ends"
		}
	default:
	}
	for _, s := range end.steps() {
		if _, late := s.(*rel.Late); late {
			return "late rows are not stored"
		}
		if slices.ContainsFunc(s.Uses().Exprs, func(x *scalar.Expr) bool { return !x.Deterministic() }) {
			return s.Own().Label + " depends on more than the row"
		}
	}
	return ""
}

// readable reports whether a stream has current rows, and if so, why a reader cannot compute them.
func readable(ends []*streamEnd) (current bool, obstacle string) {
	for _, end := range ends {
		current, obstacle = current || end.current, cmp.Or(obstacle, end.obstacle)
	}
	return current, obstacle
}

// keepForReaders ends a stream that keeps no state of its own, and that no stream or sink reads.
func (c *typeChecker) keepForReaders(s *streamDecl) {
	const unread = "stream %s ends in no state, and no other stream or sink begins at it"
	ends := c.endsOf(s)
	switch current, obstacle := readable(ends); {
	case !current:
		c.Add(s.at, "end it in an aggregate, or name it under sinks", unread, s.name)
		return
	case obstacle != "":
		c.Add(s.at, "keep its rows in a latest table, or name it under sinks",
			unread+"; it cannot be queried either, because %s", s.name, obstacle)
		return
	}
	for _, end := range ends {
		for _, st := range s.steps { // a field that is not declared exists once it has been looked up
			for _, name := range st.fields {
				end.env.Column(name)
			}
		}
		c.flow.Outputs = append(c.flow.Outputs, &rel.Answer{
			Exit: end.env.Exit(s.name), Fields: end.env.Visible(), Deferred: true,
		})
	}
}

// fillEnds notes the fields of each path that a reader could get, with those that only later steps name. The names of
// hidden fields begin with a space.
func (c *typeChecker) fillEnds() {
	for _, end := range c.ends {
		if end.obstacle == "" {
			end.fields = slices.DeleteFunc(end.env.Visible(), func(f rel.Column) bool { return strings.HasPrefix(f.Name, " ") || strings.Contains(f.Name, ". ") })
		}
	}
}

// readableStreams implements plan.Plan.Streams. It optimizes the plan again, with an answer at each end. The answers
// get their fields afterwards, so that the operators are those of the pipeline.
func (c *typeChecker) readableStreams() (all []*plan.Stream) {
	written := c.Written
	written.Outputs = slices.Clone(written.Outputs)
	ends := slices.DeleteFunc(slices.Clone(c.ends), func(end *streamEnd) bool { return end.fields == nil })
	for i, end := range ends { // the paths of the pipeline have positive numbers
		written.Outputs = append(written.Outputs, &rel.Answer{
			Exit: rel.Exit{Step: end.env.Step(end.stream.name), Path: -1 - i},
		})
	}
	r := streamReader{c: c, logical: rules.Optimize(&written), defined: map[rel.ColumnID]bool{}}
	for _, n := range r.logical.Nodes() {
		for _, column := range n.Defines() {
			r.defined[column.ID] = true
		}
	}
	graph, answers := stages.Cut(r.logical), r.logical.Outputs[len(c.Written.Outputs):]
	for _, x := range graph.Operators {
		x.Followers = nil
	}
	for _, s := range c.m.streams {
		current, obstacle := readable(c.endsOf(s))
		var paths []readPath
		for i, end := range ends {
			if end.stream == s {
				x := graph.Operators[slices.Index(c.flow.Operators, end.env.Start.(rel.Operator))]
				paths = append(paths, readPath{end, x, answers[i].(*rel.Answer)})
			}
		}
		stream := &plan.Stream{Schema: state.Schema{Name: s.name, Kind: "rows"}, Rows: vecop.EachAnswer}
		if obstacle == "" && current && !r.build(stream, paths) {
			obstacle = "no later step reads a field of it, so none is stored"
		}
		if obstacle != "" {
			stream.Unreadable = batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
				fmt.Errorf("the rows of stream %s cannot be computed from stored state, because %s", s.name, obstacle),
				"keep its rows in a latest table, and query that")
		}
		if current {
			all = append(all, stream)
		}
	}
	slices.SortFunc(all, func(a, b *plan.Stream) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	return all
}

// streamReader builds the streams of a plan that has their answers.
type streamReader struct {
	c       *typeChecker
	logical *rel.Plan
	defined map[rel.ColumnID]bool // the columns that have not been pruned
}

// readPath is a streamEnd in that plan.
type readPath struct {
	*streamEnd
	operator *stages.Operator
	answer   *rel.Answer
}

// field returns the column of a field, if it has a value.
func (r *streamReader) field(p readPath, name string) (rel.Column, bool) {
	i := slices.IndexFunc(p.fields, func(f rel.Column) bool { return f.Name == name && r.defined[f.ID] })
	if i < 0 {
		return rel.Column{}, false
	}
	return p.fields[i], true
}

// build completes a stream. It returns false if the stream has no columns.
func (r *streamReader) build(s *plan.Stream, paths []readPath) bool {
	if len(paths) == 0 {
		return false
	}
	var key []rel.Column
	if len(paths) == 1 {
		key = keyFields(paths[0])
	}
	var values []types.Field
	for _, f := range inDisplayOrder(paths[0]) {
		shown := !slices.Contains(key, f)
		for _, p := range paths {
			if own, ok := r.field(p, f.Name); !ok {
				shown = false
			} else if own.Type.Type != f.Type.Type {
				f.Type = types.Any
			}
		}
		if shown {
			values = append(values, f.Field)
		}
	}
	s.Schema.Key, s.Schema.Values = types.StateColumns(rel.Fields(key)), types.StateColumns(values)
	for _, p := range paths {
		for _, v := range values {
			column, _ := r.field(p, v.Name)
			p.answer.Fields = append(p.answer.Fields, column)
		}
		part := vecop.Results(r.logical, &r.c.Catalog, p.operator, p.answer)
		if a, ok := p.operator.Node.(*rel.Aggregate); ok && a.Windows.Keyed() {
			emitted := part.NewTask
			part.NewTask = func() plan.StageTask { return keyedwindow.FromStored(emitted()) }
		}
		s.Parts = append(s.Parts, part)
		for _, step := range p.steps() {
			if l, ok := step.(*rel.TableLookup); ok {
				s.Tables = append(s.Tables, l.Table.Name)
			}
		}
	}
	return len(key)+len(values) > 0
}

// inDisplayOrder returns the fields of a path in the order of their definition, but with the rank of a top-N first.
func inDisplayOrder(p readPath) []rel.Column {
	position := func(f rel.Column) rel.ColumnID {
		if t, ok := p.operator.Node.(*rel.TopN); ok && f.ID == t.Results[0].ID {
			return 0
		}
		return f.ID
	}
	return slices.SortedStableFunc(slices.Values(p.fields), func(a, b rel.Column) int { return cmp.Compare(position(a), position(b)) })
}

// keyFields returns the fields of a path that hold the leading columns of its operator's stored key. Their values
// come from that key, so no later step needs to read them.
func keyFields(p readPath) (key []rel.Column) {
	for i, c := range stored.Of(p.operator).Rows.Key {
		id := keyColumn(p.env.Start.(rel.Operator), i, c.Name)
		at := slices.IndexFunc(p.fields, func(f rel.Column) bool { return f.ID == id })
		if at < 0 || p.fields[at].Type.Kind.String() != c.Type || slices.Contains(key, p.fields[at]) {
			break
		}
		key = append(key, p.fields[at])
	}
	return key
}

// keyColumn returns the column of an operator's results that holds a column of its stored key, or 0.
func keyColumn(x rel.Operator, index int, name string) rel.ColumnID {
	op, carries := x.(rel.Shuffler)
	if !carries {
		if i := slices.IndexFunc(x.Defines(), func(c rel.Column) bool { return c.Name == name }); i >= 0 {
			return x.Defines()[i].ID
		}
		return 0
	}
	s := op.Shuffled()
	for i, f := range s.Fields {
		differs := func(in *rel.Input) bool { return in.Side == 0 && in.Fields[i] != in.Key[index] }
		if f.Side == 0 && !s.Outer[1] && !slices.ContainsFunc(s.Inputs, differs) {
			return f.ID
		}
	}
	return 0
}

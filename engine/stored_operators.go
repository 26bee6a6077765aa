package engine

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// wholeRows rewrites a state in which each row is one value.
func wholeRows(rewrite plan.RewriteValue) plan.RewriteRow {
	return func(row plan.StoredRow) ([]byte, error) { return rewrite(row.Value) }
}

// afterValues rewrites what follows the first n values of a row.
func afterValues(n int, rewrite plan.RewriteValue) plan.RewriteValue {
	return func(row []byte) ([]byte, error) {
		rest, err := skipValues(row, n)
		if err != nil {
			return nil, err
		}
		rewritten, err := rewrite(rest)
		return slices.Concat(row[:len(row)-len(rest)], rewritten), err
	}
}

// storesTable registers a state of Latest, Capture or PartitionPersist.
func (p *Pipeline) storesTable(name string, key, row reflect.Type, columns []state.Column) {
	s := p.stores(&name, key)
	s.add(storedValue, row, gotype.Row, columns)
	s.rewrite = func(r reshaping) rewriters {
		rows := r.values(storedValue)
		events := cdc.Alteration{Row: rows, From: r.origins(storedValue)}
		return rewriters{
			plan.RoleNamed:     wholeRows(rows),
			plan.RoleMirror:    wholeRows(rows),
			plan.RoleHistory:   asof.RewriteHistory(rows),
			plan.RoleIndex:     asof.RewriteHistory(rows),
			plan.RolePositions: func(row plan.StoredRow) ([]byte, error) { return events.Position(row.Key, row.Value) },
			plan.RoleMoves:     func(row plan.StoredRow) ([]byte, error) { return events.Move(row.Key, row.Value) },
		}
	}
}

// storesWaiting registers the state of an interval join. right is nil if only its keys are stored.
func (p *Pipeline) storesWaiting(waiting *state.Schema, key, left, right reflect.Type) {
	s := p.stores(&waiting.Name, key)
	s.add(storedLeft, left, gotype.Wire, nil)
	if right != nil {
		s.add(storedRight, right, gotype.Wire, nil)
	}
	s.rewrite = func(r reshaping) rewriters {
		return rewriters{plan.RoleNamed: join.RewriteInterval(len(waiting.Key), r.sides())}
	}
}

func (r reshaping) sides() [2]plan.RewriteValue {
	return [2]plan.RewriteValue{r.values(storedLeft), r.values(storedRight)}
}

// cellTypes describes the Go values in an aggregation's cells. The result is zero if the user has implemented its table.
func cellTypes(a boxedAggregation) aggport.Types {
	if a.of.Err() != nil {
		return aggport.Types{}
	}
	if table, ok := a.newTable().cells.(aggport.Typed); ok {
		return table.StoredTypes()
	}
	return aggport.Types{}
}

// sendsCells registers the types in the deltas of an aggregate that has no state.
func (p *Pipeline) sendsCells(cells aggport.Types) {
	for _, v := range append(cells.Values, aggport.Value{Type: cells.Result}) {
		if v.Type != nil {
			p.sends(v.Type)
		}
	}
}

// storesCells registers the state of Aggregate.
func (p *Pipeline) storesCells(e *plan.Exchange, key reflect.Type, cells aggport.Types) {
	rows := e.Rows()
	s := p.stores(&rows.Schema.Name, key)
	s.folded = cells.Input
	switch {
	case cells.Result != nil:
		s.add(storedValue, cells.Result, gotype.Row, rows.Schema.Values)
	case len(cells.Values) == len(rows.Schema.Values):
		s.addAggregates(rows.Schema.Values, aggcell.Kinds(rows.Zero()), cells.Values)
	}
	s.finish = func() {
		if cells.Input != nil && keepsDeltas(e) {
			s.add(storedInput, cells.Input, gotype.Row, nil)
			if s.planned().Named(storedValue) != nil { // unless its type is refused
				s.named(storedValue).FoldedFrom = storedInput
			}
		}
	}
	s.rewrite = func(r reshaping) rewriters { return r.cells(e, cells) }
}

// keepsDeltas reports whether an aggregate stores values that it may have to fold again: it has session windows, or a
// TTL in event time.
func keepsDeltas(e *plan.Exchange) bool {
	if e.Process() == nil {
		return false
	}
	_, hasSessions := e.NewOperator().(*keyedwindow.Session)
	return hasSessions || timedDeltas(e)
}

// storedAggregate returns the plan.StoredType.Name of an aggregate's argument.
func storedAggregate(column string) string { return "aggregate " + column }

// addAggregates registers built-in aggregates. They count as the fields of a struct, so they can be added and reordered.
func (s *storedState) addAggregates(columns []state.Column, kinds []byte, arguments []aggport.Value) {
	all := &shape.Shape{Kind: shape.Struct}
	s.addShape(storedAggregates, all, columns)
	for i, c := range columns {
		cell := shape.Shape{Kind: shape.Opaque, Format: fmt.Sprintf("%s(%s)", c.Agg, c.Type), Size: int(kinds[i])}
		all.Fields = append(all.Fields, shape.Field{Name: c.Name, Shape: cell})
		s.listed = append(s.listed, arguments[i].Listed...)
		if arguments[i].Type == nil {
			continue
		}
		t := s.add(storedAggregate(c.Name), arguments[i].Type, gotype.Cell, nil)
		t.Aggregate = c.Name
		if arguments[i].Hashed {
			t.compared(countedByEncoding)
		}
	}
}

const countedByEncoding = "distinct values are recognized by their encodings"

// cells rewrites the states of Aggregate.
func (r reshaping) cells(e *plan.Exchange, cells aggport.Types) rewriters {
	schema := e.Rows().Schema
	edit := aggcell.Edit{Result: r.values(storedValue), Input: r.values(storedInput)}
	if cells.Result == nil {
		edit.Origins = r.origins(storedAggregates)
		edit.Dropped = r.dropped(storedAggregates)
		for _, c := range schema.Values {
			edit.Values = append(edit.Values, r.values(storedAggregate(c.Name)))
		}
	}
	ofLists := edit
	ofLists.OnlyLists = true
	whole := func(stored []byte) ([]byte, error) { return cells.Rewrite(stored, edit) }
	lists := func(stored []byte) ([]byte, error) { return cells.Rewrite(stored, ofLists) }
	all := rewriters{plan.RoleNamed: wholeRows(whole), plan.RoleTTL: ttl.RewritePeriods(len(schema.Key), whole)}
	all[plan.RoleSlides] = sliding.Rewrite(whole)
	if e.Process() != nil {
		if windows, ok := e.NewOperator().(keyedwindow.Rewriter); ok {
			all[plan.RoleOpen] = keyedwindow.Rewrite(windows, whole, lists)
		}
	}
	if r.convertsFold() {
		if sessions, ok := e.NewOperator().(*keyedwindow.Session); ok {
			all[plan.RoleOpen] = checkingFolds(all[plan.RoleOpen], sessions.Folds, whole, cells)
		} else {
			all[plan.RoleTTL] = checkingFolds(all[plan.RoleTTL], ttl.Folds, whole, cells)
		}
	}
	return all
}

// storedOperator is the registration of an operator with a name of its own.
type storedOperator struct {
	*storedState
	o *operator
	// results, unless it is nil, gives its results identities that depend on the encodings of its rows.
	results *producer
}

// stores registers the operator's state. Call it after retract.
func (o *operator) stores(key reflect.Type) *storedOperator {
	name := o.name
	if o.retractionsFirst { // its only state is the copy of its input
		name = plan.RoleInputs.Of(name)
	}
	s := &storedOperator{storedState: o.p.stores(&name, key), o: o}
	s.finish = s.restrict
	return s
}

// rows registers the type of the operator's rows.
func (s *storedOperator) rows(t reflect.Type) *storedOperator { return s.side(storedValue, "row", t) }

// side registers a type whose columns storedColumns has named after prefix.
func (s *storedOperator) side(name, prefix string, t reflect.Type) *storedOperator {
	s.add(name, t, gotype.Wire, appendColumns(nil, prefix, t, nil))
	return s
}

// sortedBy registers the types of sort values. of names the measure that has the order, if one does.
func (s *storedOperator) sortedBy(of string, types []reflect.Type) *storedOperator {
	for i, t := range types {
		name := fmt.Sprint("sort value ", i+1)
		if of != "" {
			name += " of " + of
		}
		sorted := s.add(name, t, gotype.Row, nil)
		sorted.compared("the stored rows are sorted by it")
	}
	return s
}

// storeMeasures registers the arguments of an operator's measures.
func storeMeasures[T any](s *storedOperator, measures []Measure[T]) {
	for _, m := range measures {
		s.listed = append(s.listed, m.listed...)
		if m.kept == nil {
			continue
		}
		t := s.add(storedAggregate(m.column.Name), m.kept, gotype.Cell, nil)
		t.Aggregate = m.column.Name
		t.Fixed = "a measure finds the values that it retracts by their encodings"
		if m.function.Func == aggfunc.CountDistinct {
			t.compared(countedByEncoding)
		}
		s.sortedBy(m.column.Name, m.sortedBy)
	}
}

// rewrittenBy sets the function that rewrites the operator's state and its index, if its input is append-only.
func (s *storedOperator) rewrittenBy(rewrite func(reshaping) plan.RewriteRow) {
	s.rewrite = func(r reshaping) rewriters {
		return rewriters{plan.RoleNamed: rewrite(r), plan.RoleIndex: rewrite(r)}
	}
}

// restrict marks the types that cannot be rewritten.
func (s *storedOperator) restrict() {
	var obstacle string
	retractor := s.o.retractor
	switch {
	case retractor != nil:
		obstacle = "its input is an updating stream, whose retractions must match the stored rows"
	case s.results != nil && len(s.results.followers) > 0:
		obstacle = "its results are an updating stream, whose retractions must match the rows downstream"
	case s.rewrite == nil:
		obstacle = "its stored rows are sorted by their fields"
	}
	for _, t := range s.types {
		t.Fixed = cmp.Or(t.Fixed, obstacle)
		// Without a copy of its input, the operator encodes each row again to retract it.
		t.Compared = t.Compared || retractor != nil && retractor.needed == ""
	}
	if retractor != nil {
		s.addIdentities(retractor.producers)
	}
}

// addIdentities registers the upstream types by whose encodings the operator has stored the rows that it may retract.
// The operator is then rebuilt together with their states.
func (s *storedOperator) addIdentities(producers []*producer) {
	for i, from := range producers {
		upstream := s.o.p.storedIn(from.name)
		if upstream == nil {
			continue
		}
		for _, t := range upstream.types {
			if t.Name == storedKey || t.codec != nil && t.codec.Encoding == gotype.Wire {
				identity := s.addShape(fmt.Sprintf("%s from input %d", t.Name, i+1), t.Shape, nil)
				identity.Fixed = "it identifies the rows of " + from.name + " by that type"
				identity.Compared = t.Compared
			}
		}
	}
}

package dataflow

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A stream is append-only, or it is updating: its rows can be replaced and deleted (package updating). The operators
// whose results are updating are the producers. Env.Producers lists those whose rows reach a point of a branch.

// Retractor stands in front of an operator that takes retractions from updating streams.
type Retractor struct {
	Name      string      // of its state
	Producers []*Exchange // sorted by name

	// Graph.Finish sets the following fields.

	Slot   int
	Schema state.Schema
}

// Retract makes an operator take retractions of the rows at this point, and reports whether they are updating. name
// is that of the retractor's state.
func (e *Env) Retract(x *Exchange, name string) bool {
	for _, p := range e.Producers {
		if x.Retractor == nil {
			x.Retractor = &Retractor{Name: name}
		}
		r := x.Retractor
		if r.Producers = withProducer(r.Producers, p); !slices.Contains(p.Followers, r) {
			p.Followers = append(p.Followers, r)
		}
	}
	return len(e.Producers) > 0
}

// Forward makes the rows that a Send ships keep their identities, so that the next stage is updating if they are.
func (s *Send) Forward() {
	next := s.To.Base().Next
	for _, p := range s.env.Producers {
		s.Updating, next.Producers = true, withProducer(next.Producers, p)
	}
}

func withProducer(all []*Exchange, p *Exchange) []*Exchange {
	i, found := slices.BinarySearchFunc(all, p, func(a, b *Exchange) int { return strings.Compare(a.Name, b.Name) })
	if found {
		return all
	}
	return slices.Insert(all, i, p)
}

// produce makes the operator a producer.
func (x *Exchange) produce() { x.Next.Producers = []*Exchange{x} }

// Emits adds to emit what the operator's followers need.
func (x *Exchange) Emits(emit plan.Emit) plan.Emit {
	if len(x.Followers) > 0 {
		emit |= plan.EmitDeletes
	}
	return emit
}

// finishRetractor sets the schema of the operator's Retractor, if it has one. rows describes what the operator receives.
func (x *Exchange) finishRetractor(rows []state.Column) {
	r := x.Retractor
	if r == nil {
		return
	}
	r.Schema = state.Schema{Name: r.Name, Kind: "opaque", Key: []state.Column{{Name: "row", Type: "bytes"}}}
	r.Schema.Values = slices.Concat(StateColumns(x.Key), rows)
}

// describeIdentities adds to the schema what the retractor's keys are made of, so that a change to that needs a rebuild.
// The producers are finished.
func (r *Retractor) describeIdentities() {
	for _, p := range r.Producers {
		if len(r.Producers) > 1 { // their positions are part of the key
			r.Schema.Values = append(r.Schema.Values, state.Column{Name: "from " + p.Name})
		}
		for _, k := range p.Key {
			r.Schema.Values = append(r.Schema.Values, state.Column{Name: "by", Type: k.Type.Kind.String()})
		}
		switch op := p.Next.After.(type) {
		case *Join:
			r.Schema.Values = append(r.Schema.Values, op.carriedColumns()...)
		case *Over:
			r.Schema.Values = append(r.Schema.Values, op.State.Schema.Values...)
		default:
		}
	}
}

// carriedColumns describes the shipped fields of both sides.
func (s *Shuffle) carriedColumns() []state.Column {
	var all []Field
	for _, i := range slices.Concat(s.Carried(0), s.Carried(1)) {
		c := s.Next.Root.Columns[s.Fields[i].Column]
		all = append(all, Field{c.Name, c.Type})
	}
	return StateColumns(all)
}

// finishRows sets the schemas of an operator that keeps whole rows. settings describes what else decides which rows it
// has kept, and how.
func (s *Shuffle) finishRows(settings ...string) {
	rows := s.carriedColumns()
	if s.Retractor != nil {
		settings = append(settings, "updating")
	}
	for _, text := range settings {
		rows = append(rows, state.Column{Name: text})
	}
	s.finishRetractor(rows)
	s.State.Schema = state.Schema{Name: s.State.Name, Kind: "opaque", Key: StateColumns(s.Key), Values: rows}
	s.State.Index = opstate.IndexSchema(s.State.Name, s.State.Schema.Key)
}

// TopN keeps the first Rows rows of each key in the order of Send.Order. Its results are updating.
type TopN struct {
	Shuffle
	Rows       int
	Descending []bool // as Send.Order
	Order      string // describes the order; it is part of the state's schema
}

// Declare creates the root columns of the next stage. rank names the field of the rank; it may be empty.
func (t *TopN) Declare(rank string) {
	t.Shuffle.Declare(nil)
	t.Added = []int{t.Next.addResult(rank, expr.Int.NotNull())}
	t.produce()
}

func (t *TopN) finish(*Graph) {
	t.markSent()
	t.finishRows(fmt.Sprintf("first %d by %s", t.Rows, t.Order))
}

// Dedup forwards the first row of each key. With Last it forwards each key's last row, and its results are updating.
// Rows keep their order.
type Dedup struct {
	Shuffle
	Last bool
}

// Declare creates the root columns of the next stage.
func (d *Dedup) Declare() {
	if d.Shuffle.Declare(nil); d.Last {
		d.produce()
	}
}

func (d *Dedup) finish(g *Graph) {
	d.markSent()
	d.State.Schema = state.Schema{Name: d.State.Name, Kind: "opaque", Key: StateColumns(d.Key)}
	if d.State.TTL.ByEventTime() {
		d.State.TimeSources = g.sourcesOf(&d.Exchange)
	}
}

// Events turns the changes of a stream into an append-only stream with a field that names the operation. Without a Key,
// all "delete"s of a batch precede its "insert"s. With one, each key has one "upsert" or "delete" in a batch, and
// the rows of an updating input are kept in a State: see upsert.Operator.
type Events struct {
	Shuffle
	// NeedsKey is the number of leading key fields that must not be null, because a sink deletes by them.
	NeedsKey int
}

// Upserts returns the operator of an Events with a State.
func (e *Events) Upserts() *upsert.Operator {
	windowed := func(x *Exchange) bool {
		a, ok := x.Next.After.(*Aggregate)
		return ok && a.Windows != nil
	}
	return &upsert.Operator{
		Windows:    slices.ContainsFunc(e.Retractor.Producers, windowed),
		AppendOnly: slices.ContainsFunc(e.sends, func(s *Send) bool { return !s.Updating }),
	}
}

// Declare creates the root columns of the next stage. op names the field of the operation.
func (e *Events) Declare(op string) {
	e.Shuffle.Declare(nil)
	e.Added = []int{e.Next.addResult(op, expr.String.NotNull())}
}

func (e *Events) finish(*Graph) {
	if e.markSent(); e.State != nil {
		e.finishRows()
	} else {
		e.finishRetractor(e.carriedColumns())
	}
}

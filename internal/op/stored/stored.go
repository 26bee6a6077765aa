// Package stored describes what each operator of a relational plan stores: the schemas of its states.
package stored

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/op/early"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// States are the schemas of an operator's states. The name is empty for one that it does not have.
type States struct {
	Rows state.Schema
	// Auxiliary holds open windows, expiry times, distinct values or accumulators. Index holds the operator's ordered
	// rows.
	Auxiliary, Index state.Schema
	Capture          []state.Schema // the additional states of a table of change events
	// Slides holds the open sliding windows of an aggregate that hides them.
	Slides state.Schema
	// Early holds the early results that an aggregate has yet to emit.
	Early state.Schema
	// Expiry holds the input rows of an operator for which stages.Operator.ExpiresRows is set.
	Expiry state.Schema
	// Retractor is the copy of the rows that the operator has received. It is described even if it is not kept.
	Retractor state.Schema
	Failures  state.Schema // see stages.Failures
}

// All lists the states that exist.
func (s States) All() []state.Schema {
	all := append([]state.Schema{s.Rows, s.Auxiliary, s.Index, s.Slides, s.Early, s.Expiry, s.Retractor, s.Failures}, s.Capture...)
	return slices.DeleteFunc(all, func(s state.Schema) bool { return s.Name == "" })
}

// Define adds the states to a definition, each with the lineage of def. The first one, which holds the operator's rows,
// gets the given identity, and the others are its companions.
func (s States) Define(d *plan.Definition, def plan.StateDefinition, id plan.Identity) {
	all := s.All()
	if len(all) == 0 {
		return
	}
	d.Roles.Declare(all[0].Name, id, all[1:])
	for _, def.Schema = range all {
		d.States = append(d.States, def)
	}
}

// Of returns the schemas of an operator's states. A schema also describes the settings that decide what is stored,
// so that a change to them needs a migration.
func Of(x *stages.Operator) States {
	s := ownStates(x)
	s.Failures = failuresSchema(x)
	return s
}

// ownStates is Of without the failure state.
func ownStates(x *stages.Operator) (s States) {
	var received []state.Column // describes the rows that the operator receives
	key := types.StateColumns(x.Key)
	keepsRows := func(settings ...string) {
		received = carriedColumns(x)
		for _, text := range settings {
			received = append(received, state.Column{Name: text})
		}
		if x.Retracted {
			received = append(received, updating.Column)
		}
		s.Rows = state.Schema{Name: x.State.Name, Kind: "opaque", Key: key, Values: received}
		s.Index = opstate.IndexSchema(x.State.Name, key)
	}
	if x.State == nil {
		if x.Retracted {
			s.Retractor = retractorSchema(x, carriedColumns(x))
		}
		return s
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		s = aggregateStates(x, op)
		received = s.Auxiliary.Values
	case *rel.Latest:
		s = latestStates(op)
		if x.Relayed {
			s.Auxiliary, s.Index = upsert.TableSchemas(s.Rows)
			received = s.Auxiliary.Values
		}
	case *rel.Join:
		switch {
		case op.Interval(): // a waiting row holds its time and the fields that later steps read
			waiting := append([]state.Column{{Name: "time", Type: types.Time.Kind.String()}}, carriedColumns(x)...)
			for _, text := range matchSettings(op) {
				waiting = append(waiting, state.Column{Name: text})
			}
			s.Rows = join.IntervalSchema(x.State.Name, key, waiting)
		case x.State.TTL != nil:
			keepsRows(append(matchSettings(op), "expiring")...)
		case AppendsOnly(x, op):
			keepsRows(append(matchSettings(op), "in order of arrival")...)
			s.Index = join.IndexSchema(s.Rows, true)
		default:
			keepsRows(matchSettings(op)...)
		}
	case *rel.JoinIndex: // plan.JoinIndex describes its rows
		s.Rows = state.Schema{Name: x.State.Name, Kind: "opaque", Key: key}
		s.Index = opstate.IndexSchema(x.State.Name, key)
	case *rel.TopN:
		keepsRows(op.Selection())
	case *rel.Over:
		settings := []string{fmt.Sprintf("over %d rows, %s by %s", op.Rows, op.Range, op.Order.Text)}
		for _, f := range rel.Calls(op.Values) {
			settings = append(settings, fmt.Sprintf("%s(%s %s)/%d", f.Name, f.Type, f.Param, f.Args))
		}
		if op.Retention > 0 {
			settings = append(settings, "retention "+op.Retention.String())
		}
		keepsRows(settings...)
	case *rel.Track:
		keepsRows(trackSettings(op))
	case *rel.View:
		s.Rows = ViewRows(x)
		s.Auxiliary, received = view.CopiesSchema(s.Rows), s.Rows.Values
		if op.KeepsScales {
			s.Rows = view.WithoutScales(s.Rows)
		}
	case *rel.Dedup:
		s.Rows = state.Schema{Name: x.State.Name, Kind: "opaque", Key: key}
	case *rel.StateLookup:
		if op.Retention > 0 {
			keepsRows("retention " + op.Retention.String())
		} else {
			keepsRows()
		}
	case *rel.Events:
		keepsRows()
	case *rel.Sort, *rel.Limit, *rel.Repartition, *rel.LateRows:
	}
	if x.ExpiresRows {
		s.Expiry = ttl.RowsSchema(s.Rows)
		received = s.Expiry.Values
	}
	if x.Retracted {
		s.Retractor = retractorSchema(x, received)
	}
	return s
}

// matchSettings describes those settings of a join that decide which rows it stores, and what it counts.
func matchSettings(j *rel.Join) (settings []string) {
	if j.NullsDistinct {
		settings = append(settings, "nulls distinct")
	}
	switch {
	case !j.MatchesTimes():
	case j.Window != nil:
		settings = append(settings, "in "+j.Window.Shape.String(), "retention "+j.Retention.String())
	default:
		settings = append(settings, fmt.Sprint("between ", *j.Between), "retention "+j.Retention.String())
	}
	for _, limit := range j.Limits {
		settings = append(settings, limit.String())
	}
	if j.Condition != nil {
		settings = append(settings, "if "+j.Condition.Format(func(id rel.ColumnID) string {
			return fmt.Sprint("$", slices.IndexFunc(j.Fields, func(f rel.CarriedField) bool { return f.ID == id }))
		}))
	}
	if settings != nil {
		settings = append(settings, fmt.Sprint("alone ", j.Outer, j.Semi))
	}
	return settings
}

func aggregateStates(x *stages.Operator, a *rel.Aggregate) (s States) {
	s.Rows, s.Auxiliary = Persistent(x, a).Schemas()
	switch {
	case x.Retracts && a.Windows.Keyed():
		s.Auxiliary, s.Index = Retracting(x, a).KeyedSchemas(s.Rows, a.Windows)
	case x.Retracts:
		s.Auxiliary, s.Index = Retracting(x, a).Schemas(s.Rows)
	case a.State.TTL != nil:
		s.Auxiliary = ttl.Schema(s.Rows)
	case x.FiltersDistinct:
		s.Auxiliary = aggregate.SeenSchema(s.Rows, rel.Calls(a.Values))
		if sliding.CountsBySpans(s.Rows.Window) {
			s.Auxiliary = sliding.DistinctSchema(s.Rows, s.Auxiliary.Values)
		}
	}
	if x.HidesSlides() {
		s.Slides = sliding.Schema(s.Rows)
	}
	if a.HoldsEarly() {
		s.Early = early.Schema(s.Rows)
	}
	return s
}

// CaptureOptions returns the settings of a table of change events.
func CaptureOptions(l *rel.Latest) cdc.Options {
	return cdc.Options{TTL: l.State.TTL, Mirrored: l.Mirrored(), History: l.History > 0}
}

func latestStates(l *rel.Latest) (s States) {
	s.Rows = state.Schema{Name: l.State.Name, Kind: "rows", Key: types.StateColumns(l.Key), Values: types.StateColumns(l.Values)}
	if l.Captured && l.Duplicates {
		s.Capture = cdc.KeylessSchemas(s.Rows)
	} else if l.Captured {
		s.Capture = CaptureOptions(l).Schemas(s.Rows)
	}
	switch {
	case l.Replicated:
		s.Auxiliary = replica.LoadSchema(s.Rows.Name)
	case l.State.TTL != nil && !l.Captured:
		s.Auxiliary = ttl.Schema(s.Rows)
	case l.History > 0:
		s.Auxiliary, s.Index = asof.HistorySchemas(s.Rows)
	}
	return s
}

// retractorSchema describes what a retractor stores for each row, and what its keys are made of.
func retractorSchema(x *stages.Operator, received []state.Column) state.Schema {
	var producers []updating.Producer
	for _, p := range x.Producers {
		d := updating.Producer{Name: p.Name}
		for _, k := range p.Key {
			d.Key = append(d.Key, state.Column{Type: k.Type.Kind.String()})
		}
		switch op := p.Node.(type) {
		case *rel.Join, *rel.StateLookup, *rel.Track:
			d.Rest = carriedColumns(p)
		case *rel.Over:
			d.Rest = Of(p).Rows.Values
		case *rel.TopN:
			if op.Ranking != rel.RowNumber || op.Spaced {
				d.Rest = Of(p).Rows.Values
			}
		default:
		}
		producers = append(producers, d)
	}
	received = slices.Concat(types.StateColumns(x.Key), received)
	return updating.RetractorSchema(stages.CopyName(x.Node), received, producers)
}

// carriedColumns describes the shipped fields of both sides of a shuffler.
func carriedColumns(x *stages.Operator) []state.Column {
	var all []types.Field
	s := x.Node.(rel.Shuffler).Shuffled()
	for _, i := range slices.Concat(s.Carried(0), s.Carried(1)) {
		all = append(all, s.Fields[i].Field)
	}
	columns := types.StateColumns(all)
	if j, ok := x.Node.(*rel.Join); ok && j.Shared != nil { // see join.AppendRowID
		columns = append(columns, state.Column{Name: fmt.Sprint("row of shared side ", j.Shared.Side), Type: "bytes"})
	}
	return columns
}

// WithDeletes adds to emit what the followers of an operator need.
func WithDeletes(x *stages.Operator, emit plan.Emit) plan.Emit {
	if len(x.Followers) > 0 {
		emit |= plan.EmitDeletes
	}
	return emit
}

// AppendsOnly reports whether a join is unbounded and never removes a row or a pair.
func AppendsOnly(x *stages.Operator, j *rel.Join) bool {
	return j.Unbounded && j.Pairs && !x.Next.Updating() && j.State.TTL == nil
}

// Persistent describes the state of an aggregate that has one.
func Persistent(x *stages.Operator, a *rel.Aggregate) aggregate.Persistent {
	emit := WithDeletes(x, a.Reasons())
	if a.Windows != nil && len(x.Followers) > 0 { // they forget the rows of closed windows
		emit |= plan.EmitCloses
	}
	return aggregate.Persistent{
		State: a.State.Name, Key: types.StateColumns(a.Key), Values: a.ValueColumns(), Windows: a.Windows,
		Emit: emit, TimeSources: x.TimeSources, Step: a.WindowLabel, HidesOpen: x.HidesOpen,
	}
}

// Retracting describes an aggregate that retracts.
func Retracting(x *stages.Operator, a *rel.Aggregate) aggregate.Retracting {
	d := aggregate.Retracting{Functions: rel.Calls(a.Values), Emit: WithDeletes(x, a.Emit), Total: a.Total, AppendOnly: !x.Retracted}
	for i := 0; i < len(d.Functions) && x.Retracted; i++ {
		f := &d.Functions[i]
		*f = f.Retracting()
		if f.NeedsPosition() {
			f.Args++
		}
	}
	if t := a.State.TTL; t != nil {
		d.TTL, d.Clock = int64(t.After), t.Clock
	}
	if a.Windows != nil {
		d.Upstream = upstreamExpiry(x, 0)
		d.ForgetsClosed = x.Retractor != nil && x.Retractor.Forgets
	}
	d.Partial = x.Retractor == nil && a.Windows == nil && d.Sums()
	return d
}

// TopN describes a top-N.
func TopN(x *stages.Operator, t *rel.TopN) topn.Operator {
	if t.Spaced {
		return topn.Operator{Gap: int64(t.State.TTL.After)}
	}
	return topn.Operator{
		N: t.Rows, Offset: t.Offset, Descending: t.Order.Descending, AppendOnly: !x.Retracted, Closes: t.Closes,
		Ends: t.Ends, AllowedLateness: t.AllowedLateness,
		Ties:         [...]topn.Ties{rel.Rank: topn.Share, rel.DenseRank: topn.Dense}[t.Ranking],
		IgnoresRanks: x.Next == nil || !slices.ContainsFunc(rel.IDs(t.Results), x.Next.Reads),
	}
}

// Capture returns the exchanges of a table of change events, of which e is the last.
func Capture(e *plan.Exchange, x *stages.Operator, l *rel.Latest) []*plan.Exchange {
	if l.Duplicates {
		return cdc.InstallKeyless(e, x.Slot)
	}
	all := cdc.Install(e, x.Slot, CaptureOptions(l))
	for _, st := range cdc.EventTimeStates(all) {
		st.TimeSources = x.TimeSources
	}
	return all
}

// ViewRows describes all columns that a rel.View stores, including its scales.
func ViewRows(x *stages.Operator) state.Schema {
	return state.Schema{Name: x.State.Name, Kind: "rows", Key: types.StateColumns(x.Key), Values: carriedColumns(x)}
}

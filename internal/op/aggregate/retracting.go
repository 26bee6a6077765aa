package aggregate

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Retracting describes an aggregate that takes inserts and retractions.
//
// A row is a stamp (AppendStamp), if Stamped says so, followed by the arguments of all functions in the row encoding. The results
// are ordinary cells (package aggcell).
type Retracting struct {
	Functions []aggfunc.Call
	// TTL is how long after its last change a group expires, in nanoseconds; 0 means never.
	TTL   int64
	Clock plan.Clock // the clock that measures the TTL
	Emit  plan.Emit
	// Partial says that a change is not a row, but the cells of many: their number as a count, then one for each
	// function. It requires Sums.
	Partial bool
	// Total keeps the results of a group without rows: see plan.Total, which the caller sets. It excludes a TTL.
	Total bool
	// AppendOnly promises that no row is retracted.
	AppendOnly bool
	// Upstream matters in windows, for the reports of late changes.
	Upstream opstate.Expiry
	// ForgetsClosed drops the accumulators of a tumbling window when it closes, as the Retractor then does with its rows.
	ForgetsClosed bool
}

// Sums reports whether the rows can be added up before they reach the operator.
func (a Retracting) Sums() bool {
	return !a.Stamped() && !slices.ContainsFunc(a.Functions, func(f aggfunc.Call) bool { return !accum.Sums(f) })
}

// Stamped reports whether rows begin with a stamp. It makes each new version of a row differ from the previous one, so
// that a version with the same arguments still renews the TTL and reaches the functions that do not retract.
func (a Retracting) Stamped() bool {
	return a.TTL > 0 || slices.ContainsFunc(a.Functions, func(f aggfunc.Call) bool { return !f.Retracts() })
}

// instant orders batches. The txid alone does not, because a rebuilt state comes from a replay with txids of its own.
type instant struct{ time, txid int64 }

func instantOf(b *batch.Batch) instant { return instant{b.Time.UnixNano(), int64(b.Txid)} }

func (e instant) before(o instant) bool {
	return e.time < o.time || e.time == o.time && e.txid < o.txid
}

func (e instant) append(dst []byte) []byte {
	return enc.AppendVarint(enc.AppendVarint(dst, e.time), e.txid)
}

func readInstant(r *enc.Reader) instant { return instant{r.Varint(), r.Varint()} }

// AppendStamp appends the stamp of a row that batch b inserts. Its event time matters only to a TTL in event time.
func AppendStamp(dst []byte, b *batch.Batch, eventTime int64) []byte {
	return enc.AppendVarint(instantOf(b).append(dst), eventTime)
}

// Schemas returns the schemas of the accumulators and of their index, given that of the results.
func (a Retracting) Schemas(results state.Schema) (groups, index state.Schema) {
	groups = state.Schema{Name: plan.RoleGroups.Of(results.Name), Kind: "opaque", Key: results.Key}
	if a.TTL > 0 {
		groups.Values = []state.Column{{Name: "expires", Type: "timestamp"}}
	}
	for _, f := range a.Functions {
		groups.Values = append(groups.Values, AccumulatorColumn(f))
	}
	return groups, opstate.IndexSchema(results.Name, results.Key)
}

// AccumulatorColumn describes the accumulator of a call in the schema of the groups.
func AccumulatorColumn(f aggfunc.Call) state.Column {
	c := state.Column{Name: fmt.Sprintf("%s(%s)/%d", f.Name, f.Param, f.Args), Type: f.Type}
	if f.KeepsAll {
		c.Name += " of all values"
	}
	return c
}

// Install makes e the exchange of the aggregation, which writes its rows to results. It returns the state of the
// accumulators; the caller sets its TimeSources.
func (a Retracting) Install(e *plan.Exchange, results *plan.State) *plan.State {
	groups, index := a.Schemas(results.Schema)
	process := &plan.Process{
		State: &plan.State{Schema: groups, Clock: a.Clock}, Index: &plan.State{Schema: index}, Output: results,
		Changes: a.changeOrder(), NewOperator: func() plan.Operator { return a.operator() },
	}
	if a.Partial {
		process.Combine = combinePartial
	}
	e.Kind = process
	return process.State
}

func (a Retracting) changeOrder() plan.ChangeOrder {
	if a.Stamped() || a.Partial {
		return plan.AsArrived
	}
	return plan.Consolidated
}

func (a Retracting) operator() *aggregate {
	o := &aggregate{Retracting: a, stamped: a.Stamped()}
	for _, f := range a.Functions {
		o.accumulators = append(o.accumulators, accum.NewRetracting(f))
	}
	return o
}

// aggregate is the operator of a Retracting.
type aggregate struct {
	plan.HoldsNothing
	Retracting
	stamped      bool
	accumulators []accum.Retracting
	firstMap     int // the number of the first accumulator's map
	group        groupHeader
	position     value.Value // the position of the next row, for accumulators of accum.NewPositioned

	val, cells []byte
	before     []byte // the results of the group before the batch, if recomputes is true
}

type groupHeader struct {
	expires int64   // plan.NoWake without a TTL
	since   instant // with a TTL: the batch that created the group. Rows from before it have expired
	rows    int64
}

// Key implements plan.Operator.
func (o *aggregate) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if err := o.load(c, old); err != nil {
		return nil, false, err
	}
	if g := &o.group; g.expires != plan.NoWake && g.expires <= c.Now || old == nil {
		o.restart(c)
	}
	if old != nil && o.recomputes() {
		if err := o.evaluate(key); err != nil {
			return nil, false, err
		}
		o.before, o.cells = o.cells, o.before
	}
	for change := range c.Changes.All() {
		if o.Partial {
			err = o.addCells(change)
		} else {
			err = o.addRows(c, change)
		}
		if err != nil {
			return nil, false, accum.Failure(key, "aggregate", err)
		}
	}
	return o.finish(c, key, old != nil)
}

// recomputes reports whether a group's earlier results are computed from its accumulators, instead of being read. That
// is cheaper for counts and exact sums, and gives the stored bytes, because each of those has one encoding.
func (o *aggregate) recomputes() bool { return o.Partial }

// restart empties the group.
func (o *aggregate) restart(c *plan.KeyContext) {
	o.clear()
	o.group = groupHeader{expires: plan.NoWake, since: instantOf(c.Batch)}
}

// finish publishes the results of the group, and returns its new value.
func (o *aggregate) finish(c *plan.KeyContext, key []byte, hadRows bool) (_ []byte, keep bool, err error) {
	hasRows := o.group.rows > 0
	if o.group.rows < 0 {
		return nil, false, index.ErrNotInserted
	}
	if !hasRows {
		o.clear()
		if !o.Total {
			return nil, false, o.publish(c, key, hadRows, nil)
		}
	}
	if err := o.evaluate(key); err != nil {
		return nil, false, err
	}
	o.save()
	if o.Total && (!hadRows || !hasRows) {
		return o.val, hasRows, o.publishVacancy(c, key, hadRows || hasRows)
	}
	return o.val, true, o.publish(c, key, hadRows, o.cells)
}

// evaluate puts the results of the group into o.cells.
func (o *aggregate) evaluate(key []byte) (err error) {
	o.cells = o.cells[:0]
	for i, a := range o.accumulators {
		if o.cells, err = a.Result(o.cells); err != nil {
			return accum.Failure(key, "aggregate", accum.Overflow(o.Functions[i], err))
		}
	}
	return nil
}

// publishVacancy is publish for a total that is vacant before the batch, after it, or both. Consumers that take no
// retractions never see a vacant row, so a change of that is emitted even if the cells stay the same.
func (o *aggregate) publishVacancy(c *plan.KeyContext, key []byte, changes bool) error {
	if _, exists, err := c.Output.Get(key); err != nil || exists && !changes {
		return err
	}
	if err := c.RetractRow(key); err != nil {
		return err
	}
	c.Output.Put(key, o.cells)
	switch {
	case o.Emit&plan.EmitUpdates == 0:
		return nil
	case o.group.rows == 0:
		return c.Emit(plan.AppendVacant(nil, o.cells))
	}
	return c.Emit(o.cells)
}

func (o *aggregate) load(c *plan.KeyContext, old []byte) error { return o.loadFrom(c.Index, old) }

func (o *aggregate) loadFrom(x *index.Index, old []byte) error {
	r := enc.NewReader(old)
	o.group = groupHeader{expires: plan.NoWake}
	if old != nil {
		if o.TTL > 0 {
			o.group.expires, o.group.since = r.Varint(), readInstant(r)
		}
		o.group.rows = int64(r.Uvarint())
	}
	for i, a := range o.accumulators {
		var b []byte
		if old != nil {
			b = r.Bytes()
		}
		if err := a.Load(x, o.firstMap+i, b); err != nil {
			return err
		}
	}
	return r.Done()
}

func (o *aggregate) save() {
	b := o.val[:0]
	if o.TTL > 0 {
		b = o.group.since.append(enc.AppendVarint(b, o.group.expires))
	}
	b = enc.AppendUvarint(b, uint64(o.group.rows))
	for _, a := range o.accumulators {
		b = enc.AppendBytes(b, a.Save())
	}
	o.val = b
}

func (o *aggregate) clear() {
	for _, a := range o.accumulators {
		a.Clear()
	}
}

func (o *aggregate) addCells(change plan.Change) error {
	rows, cells, err := accum.ReadCount(change.Row)
	if err != nil {
		return err
	}
	o.group.rows += rows * change.Count()
	for i, a := range o.accumulators {
		if cells, err = a.(accum.Summing).AddCell(cells, change.Retracts()); err != nil {
			return accum.Overflow(o.Functions[i], err)
		}
	}
	return nil
}

func (o *aggregate) addRows(c *plan.KeyContext, change plan.Change) error {
	for range max(change.Count(), -change.Count()) {
		if err := o.addRow(c, change.Row, change.Retracts()); err != nil {
			return err
		}
	}
	return nil
}

func (o *aggregate) addRow(c *plan.KeyContext, row []byte, retract bool) (err error) {
	g := &o.group
	if o.stamped {
		r := enc.NewReader(row)
		inserted, at := readInstant(r), r.Varint()
		row = r.Rest()
		if r.Err() != nil {
			return r.Err()
		}
		if o.TTL > 0 && retract && (inserted.before(g.since) || g.rows == 0) {
			return nil // the row has expired with its group
		}
		o.renew(c, at)
	}
	switch {
	case !retract:
		g.rows++
	case g.rows == 0:
		return index.ErrNotInserted
	default:
		g.rows--
	}
	for i, a := range o.accumulators {
		args := [2]value.Value{1: o.position}
		for n := range o.Functions[i].Args {
			if args[n], row, err = value.ViewBinary(row); err != nil {
				return err
			}
		}
		if err := a.Add(args[0], args[1], retract); err != nil {
			return accum.Overflow(o.Functions[i], err)
		}
	}
	return nil
}

// renew extends the group's life. A group that a late row creates counts as of the clock.
func (o *aggregate) renew(c *plan.KeyContext, eventTime int64) {
	if o.TTL == 0 {
		return
	}
	if o.Clock == plan.ClockBatch || o.group.expires == plan.NoWake && eventTime < c.Now {
		eventTime = c.Now
	}
	o.group.expires = max(o.group.expires, opstate.Plus(eventTime, o.TTL))
}

// publish writes and emits the results of a group, unless they are unchanged. nil deletes them.
func (o *aggregate) publish(c *plan.KeyContext, key []byte, existed bool, cells []byte) (err error) {
	var was []byte
	switch {
	case existed && o.recomputes():
		was = o.before
	case existed:
		was, existed, err = c.Output.Get(key)
	}
	if err != nil || existed == (cells != nil) && bytes.Equal(was, cells) {
		return err
	}
	if existed && c.Retract != nil {
		if err := c.Retract(was); err != nil {
			return err
		}
	}
	needs := plan.EmitUpdates
	if cells == nil {
		c.Output.Delete(key)
		needs = plan.EmitDeletes
	} else {
		c.Output.Put(key, cells)
	}
	if o.Emit&needs == 0 {
		return nil
	}
	return c.Emit(cells)
}

// Wake implements plan.Operator.
func (o *aggregate) Wake(val []byte) int64 {
	if o.TTL == 0 {
		return plan.NoWake
	}
	return enc.NewReader(val).Varint()
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *aggregate) DescribeRetention() (waiting, output string) {
	kept := "as long as the group has rows"
	if o.TTL > 0 {
		kept += ", and at most " + plan.Duration(time.Duration(o.TTL)) + " after its last change"
	}
	return kept, kept
}

// Grows implements plan.Growing.
func (o *aggregate) Grows(keyed bool) string {
	if o.TTL > 0 {
		return ""
	}
	return accum.Growth(o.Functions, keyed)
}

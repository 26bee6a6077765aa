package join

import (
	"iter"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Unbounded matches the rows of two sides by key, without a time bound.
//
// A row is its side in one byte, followed by its fields. A batch first applies all retractions, then all inserts, so
// each pair that it emits exists before the batch or after it. The rows of an append-only stream keep their order.
//
// With a TTL, the fields begin with a stamp (AppendStamp). A row is retracted when the clock of the state is TTL
// past its stamp, and a later retraction of it is ignored.
type Unbounded struct {
	Pairs bool       `edit:"void"`   // emit matching rows together
	Outer [2]bool    `edit:"void"`   // the sides whose rows are emitted alone while they have no match
	Semi  bool       `edit:"void"`   // emit the rows of side 0 alone while they have a match
	TTL   int64      `edit:"usable"` // in nanoseconds; 0 means that rows do not expire
	Clock plan.Clock `edit:"usable"` // the clock that measures the TTL
	// AppendOnly says that neither a row nor a result is ever removed.
	AppendOnly bool `edit:"-"`
	// Distinct promises, for each side, that no two of a key's current rows are equal. Its rows are then inserted and
	// retracted without a read. It has no effect with a TTL or a horizon, because a retracted row may be gone already.
	Distinct [2]bool `edit:"-"`
	// NullsDistinct makes a key with a null match nothing, as in SQL.
	NullsDistinct bool `edit:"void"`
	// NewCondition, if set, returns a further test of the pairs.
	NewCondition func() Condition `edit:"void"`
	// Times, if set, matches only rows whose event times it would match. The fields then begin with the time
	// (AppendStamp), so the rows that can match are adjacent. It excludes a TTL.
	Times *Interval `edit:"-"`
	// Horizon bounds the state of a join with Times. RightUpstream replaces its Upstream for side 1.
	Horizon       opstate.Horizon `edit:"-"`
	RightUpstream opstate.Expiry  `edit:"-"`
	// Range, if set, matches only rows whose ends satisfy it. The fields are then those of AppendRanged. It excludes a TTL
	// and Times.
	Range *Range
	// Shared, if set, is a side that the join does not store. It excludes a TTL, Times and a Range.
	Shared *SharedSide `edit:"-"`

	numbered  bool // a copy downstream tells results apart by their identities, and needs their deletes
	condition Condition

	c         *plan.KeyContext
	sides     [2]side
	matchless bool  // the key matches nothing
	expiry    int64 // no row expires earlier
	val, out  []byte
}

// Condition reports whether two rows of a key match. It must depend only on them. If it fails, they do not match, and
// it handles the failure. An error fails the batch. pairs is the number of such pairs that the batch adds. It is
// negative if they are retracted, and 0 if they are only listed.
type Condition func(c *plan.KeyContext, left, right []byte, pairs int64) (bool, error)

// InstallUnbounded makes e the exchange of a join with the settings of op. followed reports, once the whole pipeline is
// known, whether a Retractor tracks the results. If none does, the next stage may be a plan.PairTask, and the stage of
// Exchange.Retract must always be one. It returns the state of the rows; the caller sets its TimeSources.
func InstallUnbounded(e *plan.Exchange, rows state.Schema, op Unbounded, followed func() bool) *plan.State {
	own := opstate.Install(e, rows, plan.Consolidated, func() plan.Operator {
		o := new(op)
		o.NullsDistinct = op.NullsDistinct || e.NullKeys.Rule == plan.NullsDistinct
		if op.Times != nil {
			o.Times = new(*op.Times) // it has a cache
		}
		if op.Shared != nil {
			o.sides[op.Shared.Side].shared = op.Shared
		}
		o.numbered = followed()
		if o.NewCondition != nil {
			o.condition = o.NewCondition()
		}
		return o
	})
	own.Settings = plan.SettingsOf("join", op)
	own.RetractsByNullRule = true
	process := e.Process()
	process.IndexOnly = op.keepsRows()
	if op.Shared != nil {
		process.Shared = op.Shared.State
	}
	process.Index.Schema, own.Clock = IndexSchema(rows, op.AppendOnly), op.Clock
	return own
}

// IndexSchema returns the schema of the index of an Unbounded with the given rows.
func IndexSchema(rows state.Schema, appendOnly bool) state.Schema {
	schema := opstate.IndexSchema(rows.Name, rows.Key)
	if appendOnly { // as release 7c4376b5 has stored it
		schema.Key[len(rows.Key)] = state.Column{Name: "chunk", Type: "bytes"}
	}
	return schema
}

// Key implements plan.Operator.
func (o *Unbounded) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	o.c, o.expiry = c, math.MaxInt64
	if old != nil {
		o.expiry = enc.NewReader(old).Varint()
	}
	o.matchless = o.NullsDistinct && plan.HasNull(key)
	for s := range o.sides {
		o.sides[s].open(c, s)
	}
	for change := range c.Changes.All() {
		switch s := &o.sides[change.Row[0]]; {
		case o.isLate(change):
			o.rejectLate(key, change)
		case change.Retracts():
			s.retracts = true
		default:
			s.inserts = true
		}
	}
	if o.Shared != nil {
		return nil, false, o.applyShared()
	}
	expires := o.TTL > 0 && o.expiry <= c.Now
	if expires {
		o.expiry = math.MaxInt64
	}
	for s := 0; s < len(o.sides) && err == nil; s++ {
		if expires {
			err = o.expire(s)
		}
		if err == nil && o.sides[s].retracts {
			err = o.retractAll(s)
		}
	}
	for s := 0; s < len(o.sides) && err == nil; s++ {
		err = o.flipStaying(s)
	}
	for s := 0; s < len(o.sides) && err == nil; s++ {
		if o.sides[s].inserts {
			err = o.insertAll(s)
		}
	}
	for s := 0; s < len(o.sides) && err == nil; s++ {
		err = o.flipTouched(s)
	}
	if err == nil && o.Horizon.Retention > 0 && o.expiry <= c.Now {
		err = o.forget()
	}
	o.val = enc.AppendVarint(o.val[:0], o.expiry)
	return o.val, o.expiry != math.MaxInt64, err
}

// standsAlone reports whether rows of a side can be results without a row of the other.
func (o *Unbounded) standsAlone(s int) bool { return o.Outer[s] || o.Semi && s == 0 }

// shown reports whether a row of a side that stands alone is a result.
func (o *Unbounded) shown(s int, matched bool) bool { return matched != o.Outer[s] }

// countsPairs reports whether the rows of a side each need their own number of matches. Without a condition, all rows of
// a key have the same.
func (o *Unbounded) countsPairs(s int) bool {
	return (o.condition != nil || o.seeks()) && o.standsAlone(s)
}

// shownByKey reports whether the rows of a side are results because of their key: before the batch, or else after it.
// With before set, it must be called before any insert is applied. Otherwise it must be called after all retractions.
func (o *Unbounded) shownByKey(s int, before bool) bool {
	if !o.standsAlone(s) || o.countsPairs(s) {
		return false
	}
	other := &o.sides[1-s]
	return o.shown(s, !o.matchless && (before && other.shrunk || !before && other.inserts || other.hasRows()))
}

// ignores reports whether the rows of a side can never be part of a result.
func (o *Unbounded) ignores(s int) bool { return o.matchless && !o.Outer[s] }

// keepsRows reports whether rows leave the state only when they are retracted.
func (o *Unbounded) keepsRows() bool { return o.TTL == 0 && o.Horizon.Retention == 0 }

// isDistinct reports whether each row of a side is known to have one copy from its insert to its retraction.
func (o *Unbounded) isDistinct(s int) bool { return o.Distinct[s] && o.keepsRows() }

// expire retracts the rows of a side whose TTL has ended.
func (o *Unbounded) expire(s int) error {
	for row := range o.sides[s].scan() {
		if at := opstate.Plus(opstate.TimeOf(row.fields), o.TTL); at > o.c.Now {
			o.expiry = min(o.expiry, at)
			break
		}
		if err := o.retract(s, row.fields, row.n, 0); err != nil {
			return err
		}
	}
	return nil
}

func (o *Unbounded) retractAll(s int) error {
	own := &o.sides[s]
	o.findMoves(s)
	for change := range o.c.Changes.All() {
		if int(change.Row[0]) != s || !change.Retracts() || o.ignores(s) || o.isLate(change) {
			continue
		}
		if m := own.moveOf(change); m != nil {
			if err := o.narrow(s, m); err != nil {
				return err
			}
			continue
		}
		fields := own.keep(change.Row[1:])
		count := int64(1)
		if o.isDistinct(s) {
			own.assertCount(fields, 1)
		} else {
			count = own.count(fields)
		}
		switch {
		case count < -change.Weight && o.keepsRows():
			return index.ErrNotInserted
		case count == 0: // it has expired, or was forgotten before a new source lowered the watermark
			continue
		}
		if err := o.retract(s, fields, count, max(count+change.Weight, 0)); err != nil {
			return err
		}
	}
	return nil
}

// retract lowers the number of copies of a row.
func (o *Unbounded) retract(s int, fields []byte, from, to int64) error {
	o.sides[s].lower(fields, to)
	return o.emitResults(s, copies{fields, uint64(to) + 1, from - to}, true)
}

func (o *Unbounded) insertAll(s int) error {
	own := &o.sides[s]
	defer own.endChunk()
	for change := range o.c.Changes.All() {
		if int(change.Row[0]) != s || change.Retracts() || o.ignores(s) || o.isLate(change) {
			continue
		}
		if m := own.moveOf(change); m != nil {
			if err := o.widen(s, m); err != nil {
				return err
			}
			continue
		}
		row := copies{fields: own.keep(change.Row[1:]), first: 1, n: change.Count()}
		switch {
		case change.Appended() && o.keepsOrder(s):
			row.first = own.append(o.c.Batch, row.fields, o.numbered)
		case o.isDistinct(s):
			own.assertCount(row.fields, 0)
			own.set(row.fields, row.n)
		default:
			if o.numbered {
				row.first += uint64(own.count(row.fields))
			}
			own.add(row.fields, row.n)
			if o.TTL > 0 {
				o.expiry = min(o.expiry, opstate.Plus(opstate.TimeOf(row.fields), o.TTL))
			} else if o.Horizon.Retention > 0 {
				o.expiry = min(o.expiry, o.forgetsAt(s, row.fields))
			}
		}
		if err := o.emitResults(s, row, false); err != nil {
			return err
		}
	}
	return nil
}

// keepsOrder reports whether the appended rows of a side are stored in their order of arrival.
func (o *Unbounded) keepsOrder(s int) bool { return !o.stamped() && !o.countsPairs(s) }

// emitResults emits or retracts the results that a changed row is part of, given the other side as it is now.
func (o *Unbounded) emitResults(s int, row copies, deleted bool) error {
	if o.countsPairs(s) {
		o.sides[s].addPairs(row.fields, 0) // see flipTouched
	}
	wanted := !deleted || o.takesDeletes()
	if wanted && o.shownByKey(s, deleted) {
		return o.emitAlone(s, row, deleted)
	}
	counted := o.countsPairs(0) || o.countsPairs(1)
	if o.matchless || !counted && (!o.Pairs || !wanted) {
		return nil
	}
	if o.seeks() {
		return o.matchEach(s, row, o.candidates(s, row.fields), deleted)
	}
	rows, all := o.sides[1-s].load()
	if !all {
		return o.matchEach(s, row, o.sides[1-s].scan(), deleted)
	}
	var pair [2]copies
	pair[s] = row
	for _, pair[1-s] = range rows {
		o.c.Meter.Examine(1)
		if err := o.match(&pair, deleted); err != nil {
			return err
		}
	}
	return nil
}

// matchEach matches a row of side s with some rows of the other side.
func (o *Unbounded) matchEach(s int, row copies, others iter.Seq[copies], deleted bool) error {
	var pair [2]copies
	pair[s] = row
	for pair[1-s] = range others {
		if err := o.match(&pair, deleted); err != nil {
			return err
		}
	}
	return nil
}

func (o *Unbounded) match(pair *[2]copies, deleted bool) error {
	n := pair[0].n * pair[1].n
	if deleted {
		n = -n
	}
	if o.condition != nil {
		if ok, err := o.condition(o.c, o.unstamped(pair[0].fields), o.unstamped(pair[1].fields), n); !ok {
			return err
		}
	}
	for s := range pair {
		if o.countsPairs(s) {
			o.sides[s].addPairs(pair[s].fields, n)
		}
	}
	if !o.Pairs {
		return nil
	}
	return o.emitPairs(pair, deleted)
}

// emitPairs emits or retracts each pair of the copies of two rows.
func (o *Unbounded) emitPairs(pair *[2]copies, deleted bool) error {
	for left := range uint64(pair[0].n) {
		for right := range uint64(pair[1].n) {
			numbers := [2]uint64{pair[0].first + left, pair[1].first + right}
			if err := o.emit(&Result{Deleted: deleted, Numbers: numbers, Rows: [2][]byte{pair[0].fields, pair[1].fields}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// flipStaying emits or retracts the unchanged rows of a side if the other gets its first row, or loses its last.
func (o *Unbounded) flipStaying(s int) error {
	if other := &o.sides[1-s]; other.shrunk == other.inserts {
		return nil
	}
	was := o.shownByKey(s, true)
	if was == o.shownByKey(s, false) || was && !o.takesDeletes() {
		return nil
	}
	return o.emitAll(s, was)
}

func (o *Unbounded) emitAll(s int, deleted bool) error {
	for row := range o.sides[s].scan() {
		if err := o.emitAlone(s, row, deleted); err != nil {
			return err
		}
	}
	return nil
}

// flipTouched emits or retracts the rows that stand alone under a condition, once their matches are final.
func (o *Unbounded) flipTouched(s int) error {
	if !o.countsPairs(s) {
		return nil
	}
	return o.flipChanged(s)
}

func (o *Unbounded) flipChanged(s int) error {
	for fields, counts := range o.sides[s].touched() {
		var shown [2]int64 // copies, before the batch and after it
		for i, c := range counts {
			if o.shown(s, c.pairs > 0) {
				shown[i] = c.copies
			}
		}
		least, most := min(shown[0], shown[1]), max(shown[0], shown[1])
		if err := o.emitAlone(s, copies{fields, uint64(least) + 1, most - least}, shown[1] < shown[0]); err != nil {
			return err
		}
	}
	return nil
}

// Wake implements plan.Operator.
func (*Unbounded) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *Unbounded) DescribeRetention() (waiting, output string) {
	if o.TTL > 0 {
		return "each row until it is retracted, and at most for " + plan.Duration(time.Duration(o.TTL)), ""
	}
	if o.Horizon.Retention > 0 {
		return o.Horizon.DescribeRetention(), ""
	}
	return "all rows of both sides, until they are retracted", ""
}

// Grows implements plan.Growing.
func (o *Unbounded) Grows(bool) string {
	if o.TTL > 0 || o.Horizon.Retention > 0 {
		return ""
	}
	return updating.GrowsWithRows
}

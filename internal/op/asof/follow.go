package asof

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// InstallFollow is InstallWait for rows that can be retracted. The operator emits a Released for each row that stops
// waiting, and for each of those that is retracted or passes the horizon.
func InstallFollow(e *plan.Exchange, rows state.Schema, h opstate.Horizon) *plan.State {
	return opstate.Install(e, rows, plan.Consolidated, func() plan.Operator {
		return &follow{Wait: Wait{rows: opstate.Map{Counted: true}}, horizon: h}
	})
}

// Released is a row that has stopped waiting.
type Released struct {
	Deleted bool
	Final   bool   // marks a notice, not a change: the row with this identity can no longer be retracted
	Number  uint64 // tells equal rows apart
	Row     []byte
}

// ReadReleased decodes what the operator of InstallFollow emits.
func ReadReleased(b []byte) (Released, error) {
	r := enc.NewReader(b)
	return Released{r.Bool(), r.Bool(), r.Uvarint(), r.Rest()}, r.Err()
}

// AppendIdentity appends, in the key encoding, what distinguishes a row from the others of its key.
func (r *Released) AppendIdentity(dst []byte) []byte {
	return updating.AppendIdentity(dst, [2]uint64{r.Number}, [2][]byte{r.Row})
}

// follow is a Wait that keeps each row until it is retracted, or until the cutoff has passed its time. Its map counts the
// rows, each after its time. In its header, LastRow holds the time before which they have been released.
type follow struct {
	Wait
	horizon opstate.Horizon
	out     []byte
}

// HarmOfGap implements plan.Remembering. Unlike a Wait, the operator needs the earlier rows to pass on their retractions.
func (*follow) HarmOfGap() string { return "may miss the retractions of earlier rows" }

// Key implements plan.Operator.
func (o *follow) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	var waiting int64
	latest, released := int64(math.MinInt64), int64(math.MinInt64)
	r := enc.NewReader(old)
	if old != nil {
		_ = r.Varint()
		waiting = int64(r.Uvarint())
		latest = r.Varint()
		released = int64(r.Uvarint())
		if r.Err() != nil {
			return nil, false, r.Err()
		}
	}
	o.rows.Open(c.Index, 0, r.Rest())
	for change := range c.Changes.All() {
		v, _, err := value.ViewBinary(change.Row)
		if err != nil {
			return nil, false, err
		}
		at, n := v.Nanos(), change.Count()
		if at < c.Cutoff {
			o.horizon.Reject(c, key, change, at)
			continue
		}
		o.key = append(opstate.AppendTime(o.key[:0], at), change.Row...)
		if n < 0 && o.horizon.Retention > 0 {
			n = max(n, -o.rows.Count(o.key)) // it may have been forgotten before a new source lowered the watermark
		}
		if at < released {
			had := o.rows.Count(o.key)
			err = o.emit(c, Released{Deleted: n < 0, Row: change.Row}, max(min(had, had+n), 0), max(had, had+n))
		} else {
			waiting, latest = waiting+n, max(latest, at)
		}
		o.rows.Add(o.key, n)
		if err != nil {
			return nil, false, err
		}
	}
	wake := int64(math.MaxInt64)
	for e := range o.rows.From(opstate.AppendTime(nil, released)) {
		if at := opstate.TimeOf(e.Key); at >= c.Now {
			wake = opstate.Plus(at, 1)
			break
		}
		waiting, err = waiting-e.Count, o.emit(c, Released{Row: e.Key[opstate.TimeSize:]}, 0, e.Count)
		if err != nil {
			return nil, false, err
		}
	}
	next, err := o.forget(c)
	h := WaitHeader{Wake: opstate.WakeAt(min(wake, next)), Rows: uint64(waiting), Latest: latest, LastRow: uint64(max(released, c.Now))}
	return o.save(h), !o.rows.Empty(), err
}

// forget removes the rows that later batches cannot change. It returns the clock at which to check the next.
func (o *follow) forget(c *plan.KeyContext) (next int64, _ error) {
	for e, ok := o.rows.Front(); ok && o.horizon.Retention > 0; e, ok = o.rows.Front() {
		at := opstate.TimeOf(e.Key)
		if next := o.horizon.Passes(at); next > c.Now || next == math.MaxInt64 {
			return next, nil
		}
		if at >= c.NextCutoff {
			return o.recheck(c), nil
		}
		if err := o.emit(c, Released{Final: true, Row: e.Key[opstate.TimeSize:]}, 0, e.Count); err != nil {
			return 0, err
		}
		o.rows.Add(e.Key, -e.Count)
	}
	return math.MaxInt64, nil
}

// recheck returns the timer for a row that is kept only because the stream lags the table. Timers go by the table's
// watermark, so it waits until that has advanced by the lag, but at most by the retention.
func (o *follow) recheck(c *plan.KeyContext) int64 {
	start := o.horizon.Start(c.Now)
	lag := start - max(c.NextCutoff, o.horizon.Start(start))
	return opstate.Plus(c.Now, lag)
}

// emit emits r for the copies of its row whose numbers are above from, and at most to.
func (o *follow) emit(c *plan.KeyContext, r Released, from, to int64) error {
	for n := from + 1; n <= to; n++ {
		o.out = append(enc.AppendUvarint(enc.AppendBool(enc.AppendBool(o.out[:0], r.Deleted), r.Final), uint64(n)), r.Row...)
		if err := c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *follow) DescribeRetention() (waiting, output string) {
	if o.horizon.Retention > 0 {
		return o.horizon.DescribeRetention(), ""
	}
	return "all rows, until they are retracted", ""
}

// Grows implements plan.Growing.
func (o *follow) Grows(bool) string {
	if o.horizon.Retention > 0 {
		return ""
	}
	return updating.GrowsWithRows
}

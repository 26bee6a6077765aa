package keyedwindow

import (
	"bytes"
	"iter"
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// nextEndMark begins a value that has a Timings.NextEnd, which follows it. No encoder writes a number that way.
var nextEndMark = []byte{0x82, 0}

// cutNextEnd returns the Timings.NextEnd of a value, and the rest of that.
func cutNextEnd(val []byte) (nextEnd int64, rest []byte) {
	rest, found := bytes.CutPrefix(val, nextEndMark)
	if !found {
		return math.MaxInt64, val
	}
	r := enc.NewReader(rest)
	return r.Varint(), r.Rest()
}

// closingTime returns the watermark that closes a session with the given end.
func (o *Session) closingTime(end int64) int64 { return opstate.Plus(end, o.AllowedLateness) }

// dropTime returns the watermark at which the row of a session with the given end expires.
func (o *Session) dropTime(end int64) int64 { return opstate.Plus(o.closingTime(end), o.Retention) }

// announce emits the sessions that are due on time, and returns the earliest end of one that has not ended.
func (o *Session) announce(c *plan.KeyContext, key []byte) (nextEnd int64, _ error) {
	if o.timings.MayHaveUnsent() {
		return math.MaxInt64, o.sendUnsent(c, key)
	}
	if o.AllowedLateness == 0 || o.Emit&plan.EmitOnTime == 0 {
		return math.MaxInt64, nil
	}
	for s := range o.spansFrom(min(o.timings.NextEnd, c.Now)) {
		if s.end > c.Now {
			return s.end, nil
		}
		if !o.timings.IsDue(s.end) {
			continue
		}
		if err := o.sendStored(c, key, s, window.OnTime); err != nil {
			return 0, err
		}
	}
	return math.MaxInt64, nil
}

// sendUnsent emits the sessions for which Timings.IsUnsent is true.
func (o *Session) sendUnsent(c *plan.KeyContext, key []byte) error {
	for s := range o.spansFrom(o.timings.NextEnd) {
		if !o.timings.IsUnsent(s.end) {
			continue
		}
		if err := o.sendStored(c, key, s, 0); err != nil {
			return err
		}
	}
	return nil
}

func (o *Session) sendStored(c *plan.KeyContext, key []byte, s span, timing window.Timing) error {
	row, err := o.storedRow(c, key, s)
	if err != nil {
		return err
	}
	return o.send(c, Row{Kind: Update, Timing: timing, Start: s.start, End: s.end, Cells: row})
}

// storedRow returns the cells of an open session that the batch has not changed.
func (o *Session) storedRow(c *plan.KeyContext, key []byte, s span) ([]byte, error) {
	row, exists, err := c.Output.Get(sessionKey(nil, s.start, s.end, key))
	switch {
	case err != nil:
		return nil, err
	case !exists:
		return nil, opstate.Corrupt(enc.ErrMalformed)
	case !o.Lists || !longlist.IsRef(row):
		return row, nil
	}
	ref, err := longlist.Parse(row) // it was written while nothing read the updates
	if err != nil {
		return nil, err
	}
	return ref.Whole(o.chunks.get)
}

// spansFrom yields the open sessions that end at or after a time, in order.
func (o *Session) spansFrom(end int64) iter.Seq[span] {
	return func(yield func(span) bool) {
		if o.indexed.count > 0 {
			for e := range o.byEnd.From(opstate.AppendTime(nil, end)) {
				if !yield(span{opstate.TimeOf(e.Value), opstate.TimeOf(e.Key)}) {
					return
				}
			}
			return
		}
		for i := range o.open {
			if s := o.open[i].span; s.end >= end && !yield(s) {
				return
			}
		}
	}
}

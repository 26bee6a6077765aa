package deliver

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// An external table may have the only copy of the windows that its state has dropped. This file finds the bounds within
// which a refill keeps such rows. Their windows have closed, so no uncommitted attempt can have written to them.

// keepExpired sets r.Keep and r.KeepEnded.
func (c *Targets) keepExpired(ctx context.Context, r *sink.Refill, head compute.Head, snap *pebblestate.Snapshot, t *table) error {
	r.Keep = sink.NoTimestamp
	writes := func(e *plan.Exchange) bool { return e.HasTimeWindows() && e.Rows().Schema.Name == t.of.Schema.Name }
	at := slices.IndexFunc(c.cfg.Plan.Exchanges, writes)
	if t.of.Expires || snap.Txid() == 0 || at < 0 {
		return nil
	}
	e := c.cfg.Plan.Exchanges[at]
	clock := c.latestClock(e, head.Clock, head.Times.Watermarks(c.cfg.Plan))
	if clock == txstate.NoTime {
		return nil
	}
	rows := e.Rows()
	start, end, err := earliestBounds(ctx, snap, rows)
	if err != nil {
		return err
	}
	if w := rows.Schema.Window; w != nil {
		layout := w.Layout()
		r.Keep = wholeSecond(min(start, slices.Min(layout.Starts([]int64{clock}, clock))))
		return nil
	}
	r.Keep = wholeSecond(min(start, clock-rows.Gap))
	// A table that is behind has earlier versions of the sessions that were open at its own last batch.
	if written := t.progress.Txid; written > 0 && written < head.Txid {
		for entry, err := range c.store().Store().Entries(ctx, written, written) {
			if err != nil {
				return err
			}
			clock = c.latestClock(e, entry.Time, entry.Watermarks)
		}
	}
	if clock != txstate.NoTime {
		r.KeepEnded = wholeSecond(min(clock, min(end, clock)+int64(time.Second)-1))
	}
	return nil
}

// latestClock returns the time up to which the windows of a state may have closed, or txstate.NoTime. It takes the latest
// of its watermarks, because a source that is added holds the state's own watermark back.
func (c *Targets) latestClock(e *plan.Exchange, batchTime time.Time, marks []txstate.Watermark) int64 {
	st := e.OwnState()
	if st.Clock == plan.ClockBatch {
		return batchTime.UnixNano()
	}
	latest := txstate.NoTime
	for _, mark := range marks {
		if slices.ContainsFunc(st.TimeSources, func(i int) bool { return c.cfg.Plan.Sources[i].ID == mark.Source }) {
			latest = max(latest, mark.Time)
		}
	}
	return int64(plan.Watermark(latest).Less(time.Duration(e.Rows().AllowedLateness)))
}

// earliestBounds returns the earliest start of the stored windows of a state and, for sessions, their earliest end. Each
// is math.MaxInt64 if there is none.
func earliestBounds(ctx context.Context, snap *pebblestate.Snapshot, rows *plan.State) (start, end int64, _ error) {
	name := rows.Schema.Name
	start, end = math.MaxInt64, math.MaxInt64
	for row, err := range snap.Scan(ctx, name, nil, nil) {
		if err != nil {
			return 0, 0, err
		}
		first, rest, err := value.DecodeKey(row.Key)
		if err != nil {
			return 0, 0, corruptKey(name, row.Key, err)
		}
		start = min(start, first.Nanos())
		if rows.Gap == 0 || first.Nanos() > end { // later rows begin, and so end, after that
			break
		}
		second, _, err := value.DecodeKey(rest)
		if err != nil {
			return 0, 0, corruptKey(name, row.Key, err)
		}
		end = min(end, second.Nanos())
	}
	return start, end, nil
}

func corruptKey(state string, key []byte, cause error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "refill",
		phrase.Errorf("%s, key %x: %w", phrase.State(state), key, cause), remedy.Restore)
}

func wholeSecond(nanos int64) int64 { return time.Unix(0, nanos).Truncate(time.Second).UnixNano() }

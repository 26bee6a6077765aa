package deliver

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// The destination of a sink with open windows can have two kinds of rows that the store lacks. Those of windows that had
// closed by the last commit have expired, and must stay. The others come from batches that the store does not have.
// They must go, because the same input may now form other sessions. A bound of the window tells them apart.

const expiredAreDeleted = "that includes its expired windows, of which the pipeline has no copy"

// deletesExpired reports whether a sink has open windows, and nothing shows which of its rows have expired.
func deletesExpired(p *plan.Plan, sink string) bool {
	w, forgets := p.SinkWindows[sink]
	return forgets && w.Column == ""
}

// earliestOpenBound returns the least value of plan.SinkWindows.Column with which a window cannot have closed by the
// last commit, as a whole second. It returns sink.NoTimestamp if the sink has no such column, or none has closed.
func (c *Targets) earliestOpenBound(ctx context.Context, name string) (int64, error) {
	w := c.cfg.Plan.SinkWindows[name]
	at := slices.IndexFunc(c.cfg.Plan.Exchanges, func(e *plan.Exchange) bool {
		return e.HasTimeWindows() && e.Rows().Schema.Name == w.State
	})
	if at < 0 {
		return sink.NoTimestamp, nil
	}
	e := c.cfg.Plan.Exchanges[at]
	clock, err := c.closedUntil(ctx, e)
	if err != nil || clock == txstate.NoTime {
		return sink.NoTimestamp, err
	}
	earliest := clock - int64(w.Closes) + 1
	if fixed := e.Rows().Schema.Window; w.IsStart && fixed != nil {
		layout := fixed.Layout()
		earliest = slices.Min(layout.Starts([]int64{clock}, clock))
	} else if w.IsStart {
		earliest -= e.Rows().Gap
	}
	return wholeSecond(earliest + int64(time.Second) - 1), nil
}

// closedUntil returns the time up to which the windows of an exchange have closed, or txstate.NoTime.
func (c *Targets) closedUntil(ctx context.Context, e *plan.Exchange) (int64, error) {
	snap, err := c.store().Snapshot()
	if err != nil {
		return 0, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if snap.Txid() == 0 {
		return txstate.NoTime, nil
	}
	var last txstate.Entry
	for last, err = range c.store().Store().Entries(ctx, snap.Txid(), snap.Txid()) {
		if err != nil {
			return 0, err
		}
	}
	own := watermark.Restore(c.cfg.Plan, nil, &last).Least(e.OwnState().TimeSources)
	own = int64(plan.Watermark(own).Less(time.Duration(e.Rows().AllowedLateness)))
	// An added source holds the watermark back, so windows may have expired up to the earliest one that is stored.
	stored, _, err := earliestBounds(ctx, snap, e.Rows())
	return max(own, min(stored, c.latestClock(e, last.Time, last.Watermarks))), err
}

// keysBefore returns the test for the key of a record whose window may have closed. column and earliest are as in
// earliestOpenBound. A key of several columns is a JSON object.
func keysBefore(column string, earliest int64) func(key string) bool {
	return func(key string) bool {
		if earliest == sink.NoTimestamp {
			return false
		}
		var members map[string]any
		if json.Unmarshal([]byte(key), &members) == nil {
			key, _ = members[column].(string)
		}
		bound, err := time.Parse(time.RFC3339Nano, key)
		return err != nil || bound.UnixNano() < earliest
	}
}

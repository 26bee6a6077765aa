package scripted

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/waits"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Rejections summarizes the input that a test's batches have not processed.
type Rejections struct {
	read, bad, late, future int64
	first                   []string  // describes the first rejected row of each kind
	unchecked               []string  // the sources without an accepted record, because their times are in the future
	stalled                 []string  // likewise, but the records were not rejected, and results wait for a watermark
	clock                   time.Time // the timestamp of the last batch with such records
}

// Rejections runs the batches on an empty store, and summarizes what they reject.
func (in *Input) Rejections(ctx context.Context, build Build) (_ *Rejections, err error) {
	pl, err := build()
	if err != nil {
		return nil, err
	}
	db, err := OpenMemory(ctx, pl)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := in.Run(ctx, pl, db, Circumstances{Pending: 2}); err != nil {
		return nil, err
	}
	return RejectionsIn(ctx, pl, db)
}

// RejectionsIn summarizes what the batches in a store's ledger have rejected.
func RejectionsIn(ctx context.Context, pl *plan.Plan, db *pebblestate.DB) (*Rejections, error) {
	r := new(Rejections)
	accepted := map[string]bool{}
	ahead := map[string]time.Time{}
	timeless := map[string]time.Time{} // the timestamp of a source's last batch with records but no event time
	first, _ := db.Ledger()
	for e, err := range db.Store().Entries(ctx, max(first, 1), 0) {
		if err != nil {
			return nil, err
		}
		r.read += e.Counts.Read
		r.bad += e.Counts.Rejected
		r.late += e.Counts.Late
		r.future += e.Counts.Future
		for _, part := range e.Ranges {
			switch {
			case part.Records == 0: // it only advances the watermark
			case part.EventTime != txstate.NoTime:
				accepted[part.Source] = true
			default:
				timeless[part.Source] = e.Time
				if e.Counts.Future > 0 {
					ahead[part.Source] = e.Time
				}
			}
		}
	}
	for _, s := range pl.Sources {
		if clock, has := timeless[s.ID]; has && s.Time != nil && s.Time.Future == 0 && !accepted[s.ID] {
			if err := r.noteStalled(ctx, pl, db, s.ID, clock); err != nil {
				return nil, err
			}
		}
	}
	if r.bad+r.late+r.future == 0 {
		return r, nil
	}
	kept, err := r.readRows(ctx, db)
	for _, s := range pl.Sources {
		clock, isAhead := ahead[s.ID]
		// The ledger counts by batch, so the future rows may be those of another source.
		blamesOthers := kept.total == r.future && kept.bySource[s.ID] == 0
		if s.Time != nil && s.Time.Future > 0 && isAhead && !accepted[s.ID] && !blamesOthers {
			r.unchecked = append(r.unchecked, s.ID)
			r.clock = clock
		}
	}
	return r, err
}

// noteStalled adds a source without an event time to r.stalled, if results wait for it because of future rows.
func (r *Rejections) noteStalled(ctx context.Context, pl *plan.Plan, db *pebblestate.DB, source string, clock time.Time) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	times := watermark.SourceTime{Source: source, HeldBy: batch.Partition{Source: source}}
	all, err := waits.Read(ctx, pl, snap, []watermark.SourceTime{times}, clock)
	if slices.ContainsFunc(all, func(w waits.Wait) bool { return w.Future > 0 && w.HeldBy.Source == source }) {
		r.stalled = append(r.stalled, source)
		r.clock = clock
	}
	return err
}

// futureRows counts the future rows that a store still holds.
type futureRows struct {
	total    int64
	bySource map[string]int64
}

// readRows sets r.first from the rejected rows that have not expired.
func (r *Rejections) readRows(ctx context.Context, db *pebblestate.DB) (futureRows, error) {
	kept := futureRows{bySource: map[string]int64{}}
	snap, err := db.Snapshot()
	if err != nil {
		return kept, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	schema, err := query.Schema(snap, compute.RejectedState)
	if err != nil {
		return kept, err
	}
	var kinds []string
	err = query.Rows(ctx, snap, schema, nil, func(row []value.Value) error {
		// source, topic, partition, offset, n; kind, step, cause
		source := row[0].Str()
		kind := row[5].Str()
		if kind == string(plan.RejectFuture) {
			kept.total++
			kept.bySource[source]++
		}
		if !slices.Contains(kinds, kind) {
			kinds = append(kinds, strings.Clone(kind))
			r.first = append(r.first, fmt.Sprintf("first %s row: %s/%d, offset %d, in %s: %s",
				kind, source, row[2].Int(), row[3].Int(), row[6].Str(), row[7].Str()))
		}
		return nil
	})
	return kept, err
}

// Summary returns a few lines for the log of a test, or "" if nothing was rejected. setClock says how the test can make
// future rows timely.
func (r *Rejections) Summary(setClock string) string {
	total := r.bad + r.late + r.future
	if total == 0 {
		return ""
	}
	head := fmt.Sprintf("%s rejected (%d bad, %d late, %d future), of %s read",
		phrase.Count(total, "row was", "rows were"), r.bad, r.late, r.future,
		phrase.Count(r.read, "record", "records"))
	lines := append([]string{head}, r.first...)
	if r.future > 0 && r.unchecked == nil {
		lines = append(lines, "to accept the future rows, "+setClock)
	}
	return strings.Join(lines, "\n")
}

// CheckClock returns an error if no record of a source was accepted, because the batch timestamps are too early.
func (r *Rejections) CheckClock(setClock string) error {
	if r.stalled != nil {
		return fmt.Errorf("the test checks nothing for %s: results wait for a watermark that no record raises, "+
			"because event times are in the future of the batch timestamp %s; %s",
			phrase.And(r.stalled), rfc(r.clock), setClock)
	}
	if r.unchecked == nil {
		return nil
	}
	return fmt.Errorf("the test checks nothing for %s: every record was rejected, "+
		"because event times are in the future of the batch timestamp %s; %s",
		phrase.And(r.unchecked), rfc(r.clock), setClock)
}

// Reporter is the part of testing.TB that Report uses.
type Reporter interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
}

// Report logs the rejections of a check that compares runs. It fails the test if the runs had nothing to compare.
func (r *Rejections) Report(t Reporter, setClock string) {
	t.Helper()
	if text := r.Summary(setClock); text != "" {
		t.Logf("%s", text)
	}
	if r.read == 0 {
		t.Errorf("the test checks nothing: its input has no records")
	}
	if err := r.CheckClock(setClock); err != nil {
		t.Errorf("%v", err)
	}
}

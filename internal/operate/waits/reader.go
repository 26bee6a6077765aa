package waits

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/pebblestate"
)

// These limits keep a request cheap, however large the states are.
const (
	// maxValues is the most keys of one operator that are examined.
	maxValues = 20_000
	// examineFor is the time after which no more keys are examined.
	examineFor = time.Second
	// clockEvery is the number of keys after which that time is checked.
	clockEvery = 256
	// timersFor is the time after which no more timers are read. In a cluster, other workers have them.
	timersFor = 3 * time.Second
)

var (
	errSlow   = errors.New("its timers could not be read in time")
	errEnough = errors.New("enough keys have been examined")
)

// reader reads the operators' states for one request.
//
// An operator's first timer is cheap to find, and no result is due before it. But a timer may also just discard rows,
// such as those of a closed session. Only the values of the keys say what really waits.
type reader struct {
	snap         *pebblestate.Snapshot
	examineUntil time.Time
	timersUntil  time.Time
}

func newReader(p *plan.Plan, snap *pebblestate.Snapshot) *reader {
	now := time.Now()
	r := &reader{snap: snap, examineUntil: now.Add(examineFor), timersUntil: now.Add(timersFor)}
	if p.Cluster != nil { // it would take several requests to other workers for each shard
		r.examineUntil = now
	}
	return r
}

// waitsOf returns an element for each kind of item that waits in the operator of an exchange, or that may.
func (r *reader) waitsOf(ctx context.Context, e *plan.Exchange, horizon watermark.Horizon) []Wait {
	op := e.NewOperator()
	kinds := compute.WaitingIn(op)
	if len(kinds) == 0 && !awaitsOnlyMatches(op) {
		return nil
	}
	first, err := r.firstTimer(ctx, e.OwnState())
	switch {
	case err == nil && first == compute.Never:
		return nil
	case len(kinds) == 0:
		return []Wait{{Item: "row", Partial: true, Cause: Match, Err: err}}
	case err != nil:
		return []Wait{{Item: kinds[0].WaitsWith(), Partial: true, Err: err}}
	}
	tallies, complete := r.examine(ctx, e.OwnState(), op, kinds, compute.HorizonsOfKinds(op, horizon))
	var all []Wait
	for i, t := range tallies {
		if complete && t.count == 0 {
			continue
		}
		if !complete {
			t.exact = t.exact && t.due == first
			t.due = first
		}
		all = append(all, Wait{
			Item: kinds[i].WaitsWith(), Count: t.count, Future: t.future, Partial: !complete,
			Due: time.Unix(0, t.due).UTC(), Exact: t.exact,
		})
	}
	return all
}

func (r *reader) firstTimer(ctx context.Context, st *plan.State) (int64, error) {
	ctx, cancel := context.WithDeadline(ctx, r.timersUntil)
	defer cancel()
	first, err := compute.Wakes(nil).FirstTimerIn(ctx, r.snap, st.Schema.Name)
	if err != nil && ctx.Err() != nil {
		err = errSlow
	}
	return first, err
}

// tally sums up the items of one kind.
type tally struct {
	count  int64
	future int64 // of count
	due    int64 // no item is released earlier
	exact  bool  // an item is released then
}

// add counts the items of a key, of which the last is released at until. wake is the time of the key's timer.
func (t *tally) add(count, wake, until int64) {
	due := wake
	if count == 1 {
		due = until
	}
	if t.count == 0 || due < t.due {
		t.due = due
		t.exact = false
	}
	t.exact = t.exact || until == t.due
	t.count += count
}

// examine counts the items of each kind in an operator's state. complete reports whether it has seen all keys.
func (r *reader) examine(
	ctx context.Context, st *plan.State, op plan.Operator, kinds []plan.Waiting, horizons []watermark.Horizon,
) (tallies []tally, complete bool) {
	tallies = make([]tally, len(kinds))
	if !time.Now().Before(r.examineUntil) {
		return tallies, false
	}
	seen := 0
	add := func(value []byte) error {
		seen++
		if seen > maxValues || seen%clockEvery == 0 && time.Now().After(r.examineUntil) {
			return errEnough
		}
		for i, kind := range kinds {
			count, until, err := kind.Waits(value)
			if err != nil {
				return err
			}
			if count > 0 && until != compute.Never {
				wake := op.Wake(value)
				tallies[i].add(count, wake, until)
				tallies[i].future += horizons[i].FutureItems(count, wake, until)
			}
		}
		return nil
	}
	// After any error the first timer is still a valid answer. A corrupt value is reported by the batch that needs it.
	err := paging.Reader{Snapshot: r.snap, Schema: &st.Schema}.VisitValues(ctx, add)
	return tallies, err == nil
}

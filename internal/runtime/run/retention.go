package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// baseEvery is the least time between two base snapshots, because making one flushes the memtables. If batches exceed
// the limits in less time, the ledger grows meanwhile.
const baseEvery = time.Minute

// baseRetryMax is the longest pause after the copy of a cluster's slots has failed.
const baseRetryMax = 10 * time.Minute

// maxClusterBases limits the base snapshots of a cluster's master. Each is a full copy of all states, which the other
// workers copy in turn.
const maxClusterBases = 3

// retention decides what to trim from the ledger, and trims it. Only the trimmer's goroutine uses it.
//
// A replay starts at txid 1 or, once that is trimmed, at a base: a snapshot of the store as of an earlier txid. A new
// base is made as soon as the latest starting point leaves the newer half of the limits. So at least that half can be
// replayed, and there are at most two bases (three for a moment). Each pins the SSTables of its time until the limits
// pass it. Entries that a savepoint needs (see holdings) are kept beyond the limits, up to HeldAge and HeldBytes.
//
// A change of the pipeline needs a base too. In one process, the change makes it. In a cluster that takes a copy of all
// slots, so a pass makes it while batches continue, and keeps at most maxClusterBases. If that copy is lost, as when a
// slot moves, a later pass makes a base at a later txid.
//
// Invariant: the ledger is never trimmed beyond the latest base, and that base is never removed. pass asserts both
// (TestNothingIsTrimmedWithoutABase).
type retention struct {
	limits plan.Ledger
	log    hclog.Logger
	now    func() time.Time // decides when entries are trimmed; no result depends on it
	every  time.Duration    // the least time between two bases
	made   time.Time        // when the last base was made
	// held lists, by txid, the savepoints that need entries before keep.
	held  func(v *ledgerView, keep batch.Txid) ([]holder, error)
	seen  LedgerStatus // as of the last pass
	reach replayReach
	// baseBegun is called, perhaps repeatedly, once the next batch no longer has to wait for a base to begin.
	baseBegun func()
	// unchanged is the range of the ledger in which searchChange has last found nothing.
	unchanged struct{ base, last batch.Txid }
	backoff   time.Duration // after the last failed copy of a cluster's slots; zero after a success
	retryAt   time.Time
}

// ledgerView is the ledger as one pass sees it.
type ledgerView struct {
	ctx         context.Context
	db          *pebblestate.DB
	now         time.Time
	first, last batch.Txid
}

// pass makes a base if one is due, and trims what is out of bounds.
func (r *retention) pass(ctx context.Context, db *pebblestate.DB) error {
	v := &ledgerView{ctx: ctx, db: db, now: r.now()}
	v.first, v.last = db.Ledger()
	if v.last == 0 {
		return nil
	}
	bases, err := db.Bases()
	if err != nil {
		return err
	}
	// newest is the latest base within the ledger. It is 0 if the bases were lost or the store was restored from a
	// savepoint.
	var newest batch.Txid
	first := v.first
	begin := make([]batch.Txid, 0, len(bases)+1)
	for _, b := range bases {
		if v.first <= b.Txid && b.Txid <= v.last {
			newest = b.Txid
			begin = append(begin, b.Txid)
		}
	}
	lost := newest == 0 && (v.first > 1 || v.hasChangedPlan())
	if !lost && db.Placement().Seeded {
		if lost, err = r.lacksBaseOfChange(v, newest); err != nil {
			return err
		}
	}
	half, err := v.within(r.limits, 1, 2)
	if err != nil {
		return err
	}
	intervalPassed := r.made.IsZero() || v.now.Sub(r.made) >= r.every
	baseDue := newest+1 < half && intervalPassed
	if (lost || baseDue) && v.last > newest {
		if begin, err = r.addBase(v, begin); err != nil {
			return err
		}
		if len(begin) > 0 {
			newest = begin[len(begin)-1]
		}
	}
	r.baseBegun()
	bound, err := v.overdue(r.limits)
	if err != nil {
		return err
	}
	bound = min(bound, newest) // the base's own entry stays, because it identifies the base's history
	keep, heldFor, unknown := r.hold(v, bound)
	if keep > v.first {
		invariant.Check(keep <= newest, "the ledger would start at txid %d, after its latest base %d", keep, newest)
		if err := db.TrimLedger(ctx, keep); err != nil {
			return err
		}
		r.log.Debug("the ledger is trimmed", "first", uint64(keep), "last", uint64(v.last), "removed", uint64(keep-v.first))
		v.first = keep
	}
	// A base pins SSTables, so it goes once the limits have passed it. That also holds where entries are kept for a
	// savepoint, because their replay starts at the savepoint.
	stale := max(v.first, bound)
	if len(bases) > 0 && bases[0].Txid < stale {
		invariant.Check(newest == 0 || stale <= newest, "the latest base %d would be removed", newest)
		if err := db.RemoveBases(stale); err != nil {
			return err
		}
	}
	if v.first > first {
		if err := db.CompactLedger(ctx); err != nil {
			return err
		}
	}
	seen := LedgerStatus{First: v.first, HeldFor: heldFor}
	begin = slices.DeleteFunc(begin, func(txid batch.Txid) bool { return txid < stale })
	if v.first == 1 {
		begin = slices.Insert(begin, 0, 0)
	}
	if len(begin) > 0 {
		seen.Base = begin[0]
	}
	if seen.ReplayFrom, seen.ReplaySince, err = r.reach.find(v, begin); err != nil {
		return errors.Join(unknown, err)
	}
	if seen.Bytes, err = db.LedgerBytes(v.first); err == nil {
		r.seen = seen
	}
	return errors.Join(unknown, err)
}

// addBase makes a base, and returns the txids of the bases afterwards. A cluster's copy can fail for as long as slots
// move, and is expensive. That is only logged, so that the ledger is still trimmed, and further attempts back off.
func (r *retention) addBase(v *ledgerView, bases []batch.Txid) ([]batch.Txid, error) {
	isCopy := v.db.Placement().Seeded
	if isCopy && v.now.Before(r.retryAt) {
		return bases, nil
	}
	if surplus := len(bases) - (maxClusterBases - 1); isCopy && surplus > 0 {
		bases = bases[surplus:]
		if err := v.db.RemoveBases(bases[0]); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	txid, bytes, err := pebblestate.MakeBaseInSteps(v.ctx, v.db, v.now, r.baseBegun)
	if err != nil && (!isCopy || v.ctx.Err() != nil || errors.Is(err, pebblestate.ErrClosed)) {
		return nil, fmt.Errorf("making a base: %w", err)
	}
	if err != nil {
		r.backoff = delay.Next(r.backoff, trimEvery, baseRetryMax)
		r.retryAt = r.now().Add(r.backoff)
		r.log.Warn("the slots could not be copied for a base snapshot; after a change of the pipeline, the batches until "+
			"the next one cannot be replayed", "error", err, "again_in", r.backoff)
		return bases, nil
	}
	r.made = v.now
	r.backoff = 0
	r.log.Info("the ledger has a new base snapshot for replays",
		"txid", uint64(txid), "bytes", bytes, "took", time.Since(began).Round(time.Millisecond))
	return append(bases, txid), nil
}

// hold returns the first txid to keep. It lowers bound so that the entries after the oldest savepoint stay, within
// HeldAge and HeldBytes: any later txid can then be restored. While savepoints cannot be listed it keeps everything.
func (r *retention) hold(v *ledgerView, bound batch.Txid) (keep batch.Txid, heldFor string, err error) {
	if bound <= v.first {
		return bound, "", nil
	}
	all, err := r.held(v, bound)
	if err != nil {
		return v.first, r.seen.HeldFor, err
	}
	limit, err := v.within(plan.Ledger{MaxAge: r.limits.HeldAge, MaxBytes: r.limits.HeldBytes}, 1, 1)
	if err != nil {
		return v.first, r.seen.HeldFor, err
	}
	kept := slices.IndexFunc(all, func(h holder) bool { return h.txid+1 >= limit })
	keep = bound
	if kept < 0 {
		kept = len(all)
	} else {
		h := &all[kept]
		keep, heldFor = max(v.first, min(bound, h.txid)), h.name
		if h.name != r.seen.HeldFor {
			r.logHeld(h)
		}
	}
	for _, h := range all[:kept] {
		if h.txid+1 < keep {
			r.log.Warn("a savepoint needs more of the ledger than is kept for savepoints (ledger.held): "+
				"it can be restored, but no longer rolled forward to a later txid",
				"savepoint", h.name, "txid", uint64(h.txid))
		}
	}
	return keep, heldFor, nil
}

// logHeld logs which savepoint keeps the ledger beyond its limits.
func (r *retention) logHeld(h *holder) {
	if h.making {
		r.log.Info("ledger retention limit exceeded because a savepoint in progress depends on older entries",
			"savepoint", h.name, "txid", uint64(h.txid))
		return
	}
	r.log.Info("ledger retention limit exceeded because a savepoint depends on older entries; "+
		"remove the savepoint if you do not need to restore from it to a later txid",
		"savepoint", h.name, "txid", uint64(h.txid))
}

// slack keeps retention from trimming on every pass. The ledger's age may exceed its limit by 1/slack. Its count and
// size are trimmed to 1/slack below their limits.
const slack = 32

// overdue returns the first txid to keep. If no limit is exceeded, that is the ledger's first txid.
func (v *ledgerView) overdue(l plan.Ledger) (batch.Txid, error) {
	loose := l
	if l.MaxAge > 0 {
		loose.MaxAge += l.MaxAge / slack
	}
	keep, err := v.within(loose, 1, 1)
	if err != nil || keep == v.first {
		return v.first, err
	}
	tight := l
	if tight.MaxBatches > 0 {
		tight.MaxBatches = max(1, tight.MaxBatches-tight.MaxBatches/slack)
	}
	if tight.MaxBytes > 0 {
		tight.MaxBytes -= tight.MaxBytes / slack
	}
	return v.within(tight, 1, 1)
}

// within returns the first txid whose entry is within num/den of the limits. The last entry always is.
func (v *ledgerView) within(l plan.Ledger, num, den int64) (batch.Txid, error) {
	first := v.first
	if n := l.MaxBatches; n > 0 {
		n = max(1, n*num/den)
		if int64(v.last-first) >= n {
			first = v.last - batch.Txid(n) + 1
		}
	}
	if l.MaxAge > 0 {
		since := v.now.Add(-l.MaxAge / time.Duration(den) * time.Duration(num))
		var err error
		if first, err = v.search(first, func(txid batch.Txid) (bool, error) {
			at, err := v.committed(txid)
			return !at.Before(since), err
		}); err != nil {
			return first, err
		}
	}
	if l.MaxBytes > 0 {
		limit := l.MaxBytes / den * num
		return v.search(first, func(txid batch.Txid) (bool, error) {
			n, err := v.db.LedgerBytes(txid)
			return n <= limit, err
		})
	}
	return first, nil
}

// search returns the first txid, starting at from, that satisfies the monotonic predicate in. It returns the ledger's
// last txid if none does.
func (v *ledgerView) search(from batch.Txid, in func(batch.Txid) (bool, error)) (batch.Txid, error) {
	if ok, err := in(from); ok || err != nil { // the common case
		return from, err
	}
	var failed error
	n := sort.Search(int(v.last-from), func(i int) bool {
		if failed != nil {
			return true
		}
		ok, err := in(from + batch.Txid(i))
		failed = err
		return ok
	})
	return from + batch.Txid(n), failed
}

// hasChangedPlan reports whether the ledger is known to begin and end with different plans. The base snapshot at the
// change is then needed for replays, but it may exist only on an earlier leader's disk, because a journal has no bases.
func (v *ledgerView) hasChangedPlan() bool {
	first, err := v.entry(v.first)
	last, lerr := v.entry(v.last)
	return err == nil && lerr == nil && plansDiffer(first, last)
}

// lacksBaseOfChange reports whether the pipeline is known to have changed after a base, which is 0 if there is none.
func (r *retention) lacksBaseOfChange(v *ledgerView, base batch.Txid) (bool, error) {
	if base >= v.last {
		return false, nil
	}
	if changed, err := v.hasJustChanged(); changed || err != nil {
		return changed, err
	}
	r.baseBegun() // no base can be at an earlier change any more, so batches need not wait for the search
	return r.searchChange(v, base)
}

// hasJustChanged reports whether the pipeline has changed since the last batch.
func (v *ledgerView) hasJustChanged() (bool, error) {
	last, err := v.entry(v.last)
	if err != nil || len(last.Migrated) > 0 {
		return err == nil, err
	}
	stored, known, err := v.db.Plan(v.ctx)
	return known && last.Plan != 0 && stored.Sum != last.Plan, err
}

// searchChange looks for a migration or a change of the plan in the entries after a base. Comparing the first with the
// last would miss a rebuild, and a change that has been rolled back. Each call continues where the previous one ended.
func (r *retention) searchChange(v *ledgerView, base batch.Txid) (bool, error) {
	from := base + 1
	if r.unchanged.base == base {
		from = max(from, r.unchanged.last)
	}
	var previous txstate.Entry
	for e, err := range v.db.Store().Entries(v.ctx, from, v.last) {
		if err != nil {
			return false, err
		}
		if len(e.Migrated) > 0 || plansDiffer(previous, e) {
			return true, nil
		}
		previous = e
	}
	r.unchanged.base = base
	r.unchanged.last = v.last
	return false, nil
}

// plansDiffer reports whether two entries are known to have different plans.
func plansDiffer(a, b txstate.Entry) bool { return a.Plan != b.Plan && a.Plan != 0 && b.Plan != 0 }

func (v *ledgerView) committed(txid batch.Txid) (time.Time, error) {
	e, err := v.entry(txid)
	return e.Committed, err
}

func (v *ledgerView) entry(txid batch.Txid) (txstate.Entry, error) {
	for e, err := range v.db.Store().Entries(v.ctx, txid, txid) {
		return e, err
	}
	return txstate.Entry{}, fmt.Errorf("the ledger has no entry of txid %d", txid)
}

package exec

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Drive runs the batches of entries, which follow the last committed one, over their recorded ranges, with up to
// pending in flight. It replaces the coordinator in replays and tests. If an entry has digests (its Chain is not zero),
// the batch must match them. The first that does not is not committed, and is returned as a *verify.Difference.
func (x *Executor) Drive(ctx context.Context, entries []txstate.Entry, pending int) error {
	_, err := x.DriveWith(ctx, func(yield func(txstate.Entry, error) bool) {
		for i := range entries {
			if !yield(entries[i], nil) {
				return
			}
		}
	}, DriveOptions{Pending: pending})
	return err
}

// Try computes the first recorded batch of the store as a run would, and discards the result.
func (x *Executor) Try(ctx context.Context, recorded *txstate.Entry) error {
	b := batchOf(recorded)
	if _, err := x.Plan(ctx, b, true); err != nil {
		return err
	}
	defer x.Abort([]*batch.Batch{b})
	return x.Process(ctx, b)
}

// batchOf returns the batch that an entry records.
func batchOf(e *txstate.Entry) *batch.Batch {
	b := &batch.Batch{
		Txid: e.Txid, Attempt: e.Attempt, Time: e.Time, Seed: e.Seed, Idle: e.Idle, Joined: e.Joined, Drain: e.Drain,
		Advanced: e.Advanced, HeldClocks: e.HeldClocks, HeldWatermarks: e.HeldWatermarks, Active: e.Active,
		ReadThrough: e.ReadThrough,
	}
	for _, r := range e.Ranges {
		b.Ranges = append(b.Ranges, r.Range)
	}
	return b
}

// DriveOptions are the settings of DriveWith.
type DriveOptions struct {
	Pending int // batches in flight
	// Adopted, if set, is called for each batch that has adopted digests because they cannot be computed any more.
	Adopted func(batch.Txid)
	// Together is the maximum number of batches that share a commit, if memory allows. With 0, each commits alone.
	Together int
	// From is the first batch whose results must match its entry. Earlier batches are compared too, but a difference is
	// only reported. The input of every batch must match.
	From batch.Txid
	// Compares, if set, restricts the comparison of results to the writes to some states.
	Compares func(state string) bool
	// AnyInput accepts the records that the ranges hold now, even if they differ from the recorded input. The entries
	// then have no chain.
	AnyInput bool
	// AcceptsLate lets rows be late under any settings. Without it, they fail a batch as they would in a run, unless its
	// entry counts as many.
	AcceptsLate bool
	// ChecksLateVersions treats plan.TaskContext.LateVersions as a new batch does. The ledger does not count them, so
	// without it they are taken for a loss that the recorded batch has had too.
	ChecksLateVersions bool
	// Kept returns the stored write sets of a batch, as pebblestate.DB.Changes does. It is nil if no changes were kept.
	Kept func(ctx context.Context, txid batch.Txid) ([]*state.WriteSet, bool, error)
}

// DriveWith is Drive with options. It takes each entry when its batch begins, and keeps it until the batch has
// committed. It also returns the first difference below o.From. The monitor of ctx lists all the batches as one fill.
func (x *Executor) DriveWith(ctx context.Context, entries iter.Seq2[txstate.Entry, error], o DriveOptions) (before *verify.Difference, _ error) {
	d := &driver{x: x, o: o, work: &monitor.Work{Plan: x.plan, Fill: true}}
	list := monitor.Of(ctx)
	err := d.run(list.Begin(ctx, d.work), entries)
	list.End(d.work)
	d.abort()
	// The batches that matched their entries are committed, even if later ones have failed.
	if cerr := d.commit(ctx); cerr != nil {
		slices.Reverse(d.equal)
		x.Abort(d.equal)
		err = cerr
	}
	return d.before, err
}

// driver is one call of DriveWith.
type driver struct {
	x      *Executor
	o      DriveOptions
	work   *monitor.Work
	before *verify.Difference

	flying []*driven // the batches that are being computed, or not compared yet
	raw    int64     // bytes of their records
	// equal holds the batches that have matched their entries and wait for their commit. They precede flying.
	equal  []*batch.Batch
	memory int64 // bytes that they hold
	failed error // the error of a failed commit
}

// driven is a batch that the driver has begun.
type driven struct {
	b    *batch.Batch
	e    *txstate.Entry
	was  uint64 // the recorded chain of the entry before; 0 where there is none
	res  *compute.Result
	done chan struct{} // closed when res, err and kept are set
	err  error
	kept *verify.Difference

	cancel context.CancelFunc
}

func (d *driver) run(ctx context.Context, entries iter.Seq2[txstate.Entry, error]) error {
	var was uint64
	for e, err := range entries {
		for err == nil && len(d.flying) > 0 && (e.Reset || len(d.flying) >= d.o.Pending || d.mustWait(d.raw, &e)) {
			err = d.compare(ctx)
		}
		switch {
		case err != nil:
		case e.Reset:
			err = d.redo(ctx, &e, was)
		default:
			err = d.begin(ctx, &e, was)
		}
		if err != nil {
			return err
		}
		was = e.Chain
	}
	for len(d.flying) > 0 {
		if err := d.compare(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (d *driver) begin(ctx context.Context, e *txstate.Entry, was uint64) error {
	x := d.x
	b := batchOf(e)
	if err := compute.CheckSemantics(e); err != nil {
		return x.located(err, e.Txid)
	}
	if e.Chain != 0 || d.o.AnyInput {
		rec := &compute.Record{Entry: *e, Incomparable: !upgrade.HasComparableDigests(e.Semantics)}
		rec.HasUnorderedColumns = upgrade.IgnoredColumnsOfFiles(e.Semantics) || len(e.Corrected) > 0
		if d.o.AnyInput {
			rec.Ranges = nil
			rec.Refusals = nil
			rec.Calls = nil
			rec.Corrected = nil
			rec.Incomparable = false
		}
		x.line.setRecord(rec)
	}
	if _, err := x.Plan(ctx, b, true); err != nil {
		return err
	}
	f := x.line.flight(b)
	f.work = d.work
	f.knownLate = e.Counts.Late
	f.acceptsLate = d.o.AcceptsLate
	f.checksLateVersions = d.o.ChecksLateVersions
	f.job.IsReplayed = true
	f.job.Skipped = e.Skipped
	f.job.Lookups = compute.LookupsIn(e)
	f.job.Uncombined = e.Uncombined
	f.job.Deleted = e.Deleted
	ctx, cancel := context.WithCancel(ctx)
	r := &driven{b: b, e: e, was: was, done: make(chan struct{}), cancel: cancel}
	d.flying = append(d.flying, r)
	d.raw += d.weight(e)
	go func() {
		defer close(r.done)
		defer cancel()
		if r.err = x.Process(ctx, b); r.err != nil {
			return
		}
		r.res = f.result
		if d.o.Kept != nil && !f.job.Adopts() {
			r.kept, r.err = verify.Kept(ctx, x.plan, r.res, d.o.Kept)
			r.err = x.located(r.err, e.Txid)
		}
	}()
	return nil
}

// abort drops the batches that have not been compared, and returns them.
func (d *driver) abort() []*driven {
	flying := d.flying
	var dropped []*batch.Batch
	for _, r := range slices.Backward(flying) {
		r.cancel()
		<-r.done
		dropped = append(dropped, r.b)
	}
	d.x.Abort(dropped)
	d.flying = nil
	d.raw = 0
	return flying
}

// restart begins the batches that have not been compared again.
func (d *driver) restart(ctx context.Context) error {
	for _, r := range d.abort() {
		if err := d.begin(ctx, r.e, r.was); err != nil {
			return err
		}
	}
	return nil
}

// redo repeats a recorded reset, after committing all batches before it.
func (d *driver) redo(ctx context.Context, e *txstate.Entry, was uint64) error {
	if err := d.commit(ctx); err != nil {
		return err
	}
	comparesChain := d.o.Compares == nil
	diff, err := d.x.redo(ctx, e, d.chain(was), comparesChain && e.Txid >= d.o.From)
	if err != nil || !comparesChain {
		return err
	}
	return d.ends(diff)
}

// compare waits for the oldest batch in flight, and compares it with its entry.
func (d *driver) compare(ctx context.Context) error {
	x, r := d.x, d.flying[0]
	<-r.done
	if step := x.stepToUncombine(x.line.flight(r.b), r.err); step != "" {
		r.e.Uncombined = append(slices.Clip(r.e.Uncombined), step)
		slices.Sort(r.e.Uncombined)
		r.e.Attempt.N++
		return d.restart(ctx)
	}
	if r.err != nil {
		return r.err
	}
	diff := d.difference(x.ledgerEntry(r.res), r)
	switch {
	case diff != nil && r.kept != nil:
		diff.Keys = r.kept.Keys
	case diff == nil && d.before == nil: // after an earlier difference, the written values are expected to differ
		diff = r.kept
	}
	if err := d.ends(diff); err != nil {
		return err
	}
	if r.res.Job.Adopts() && d.o.Adopted != nil {
		d.o.Adopted(r.b.Txid)
	}
	d.flying, d.raw = d.flying[1:], d.raw-d.weight(r.e)
	d.equal = append(d.equal, r.b)
	d.memory += x.program.MemoryOf(r.res)
	// Two kinds of batch commit at once: one whose entry has no chain, because the next batch then needs the committed
	// chain, and one that has spilled, because the next batch waits for its commit.
	if len(d.equal) < d.o.Together && !r.res.Spilled() && (r.e.Chain != 0 || d.o.AnyInput) && !d.mustWait(d.memory, r.e) {
		return nil
	}
	return d.commit(ctx)
}

// difference compares the entry of a computed batch with its recorded one.
func (d *driver) difference(got *txstate.Entry, r *driven) *verify.Difference {
	if d.o.Compares != nil {
		return verify.States(got, r.e, d.o.Compares)
	}
	return verify.Entry(got, r.e, d.chain(r.was))
}

// commit writes the batches that have matched their entries.
func (d *driver) commit(ctx context.Context) error {
	if len(d.equal) == 0 || d.failed != nil {
		return d.failed
	}
	d.failed = d.x.Commit(ctx, d.equal)
	if d.failed != nil {
		return d.failed
	}
	for _, b := range d.equal {
		d.x.Success(b)
	}
	d.equal, d.memory = nil, 0
	return nil
}

// chain returns the chain that a batch extends. It prefers the recorded chain was to the committed one, so that a
// difference shows only in the batch where it arises.
func (d *driver) chain(was uint64) uint64 {
	if was != 0 {
		return was
	}
	head, _ := d.x.line.state()
	return head.Chain
}

// ends returns diff as an error if it is at or after DriveOptions.From. Otherwise it remembers the first difference and
// returns nil.
func (d *driver) ends(diff *verify.Difference) error {
	if diff != nil && diff.Txid >= d.o.From {
		return diff
	}
	d.before = cmp.Or(d.before, diff)
	return nil
}

// mustWait reports whether the next batch must wait for those in flight, which hold raw bytes.
func (d *driver) mustWait(raw int64, next *txstate.Entry) bool {
	cfg := &d.x.cfg
	return cfg.Limits.MaxBytes > 0 && raw+d.weight(next) > cfg.Limits.MaxBytes || cfg.Limits.Pressed != nil && cfg.Limits.Pressed()
}

// weight returns how much of Limits.MaxBytes a batch uses. That is the larger of its size in bytes and its fraction of
// Limits.MaxRecords, scaled to bytes.
func (d *driver) weight(e *txstate.Entry) int64 {
	cfg := &d.x.cfg
	var n, records int64
	for i := range e.Ranges {
		n, records = n+e.Ranges[i].Bytes, records+e.Ranges[i].Records
	}
	if cfg.Limits.MaxRecords > 0 {
		n = max(n, records*(cfg.Limits.MaxBytes/cfg.Limits.MaxRecords))
	}
	return n
}

package deliver

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// An external state is written through. The local store holds it like any other state and serves all reads, and an
// external table receives each batch's changes before the batch commits. The table stores its point in the ledger, a
// txid and the chain up to it. The local rows are authoritative, so a table at another point of the same history is
// refilled from them.

// table is the open table of an external state.
type table struct {
	target
	rows sink.Table // the target's Sink
	of   *plan.ExternalState
	// validated is the progress at which the table was last found or left. It has been validated against the ledger.
	validated sink.Progress
	// attempt is that of the last batch that this run has offered to the table while it did not hold that batch.
	attempt batch.Attempt
}

// openTables opens the tables and returns the highest epoch that one of them holds.
func (c *Targets) openTables(ctx context.Context) (highest batch.Epoch, err error) {
	for _, name := range c.cfg.Refill {
		if !slices.ContainsFunc(c.cfg.Plan.ExternalStates, func(o *plan.ExternalState) bool { return o.Schema.Name == name }) {
			return 0, batch.NewError(batch.Permanent, batch.CodeConfiguration, "refill", fmt.Errorf("there is no external state %q", name), "name a state that is written through")
		}
	}
	for _, o := range c.cfg.Plan.ExternalStates {
		if slices.Contains(c.cfg.Without, o.Schema.Name) {
			continue
		}
		t, err := openTable(o, c.cfg.Logger)
		if err != nil {
			return 0, err
		}
		c.outside = append(c.outside, t)
		p, err := t.Progress(ctx)
		if err != nil {
			return 0, t.blame(err)
		}
		highest = max(highest, p.Epoch)
	}
	return highest, nil
}

func openTable(o *plan.ExternalState, log hclog.Logger) (*table, error) {
	name := compute.OutsideName(o.Schema.Name)
	out, err := o.Open(plan.Env{Logger: log.With("state", o.Schema.Name)})
	if err != nil {
		return nil, withOp(name, err)
	}
	return &table{target: target{Sink: out, name: name, external: true}, rows: out, of: o}, nil
}

// point identifies a committed batch in the ledger.
type point struct {
	txid  batch.Txid
	chain uint64
}

func (p point) is(q sink.Progress) bool { return p.txid == q.Txid && p.chain == q.Chain }

// claimTables takes all tables over and brings them to the store's last commit, if that loses no rows.
func (c *Targets) claimTables(ctx context.Context, at compute.Head, snap *txstate.Snapshot, foreign func(batch.Txid) bool) error {
	for _, t := range c.outside {
		if err := t.claim(ctx, c.epoch); err != nil {
			return err
		}
		name := t.of.Schema.Name
		if slices.Contains(c.cfg.Refill, name) {
			c.cfg.Logger.Info("the state's table is refilled, as requested", "state", name, "txid", uint64(at.Txid), "was", uint64(t.progress.Txid))
			if err := c.refill(ctx, t, at); err != nil {
				return err
			}
			continue
		}
		if c.startsOver(snap) && t.progress.Txid != 0 {
			c.cfg.Logger.Warn("starting over: the state's table holds rows of another run of the pipeline, which are deleted", "state", name, "txid", uint64(t.progress.Txid))
			if err := c.refill(ctx, t, at); err != nil {
				return err
			}
			continue
		}
		// Roll back an uncommitted batch that another build has written. Digests cover the input of an aggregate and
		// not its result, so they cannot show that this build computes the same rows.
		if foreign(t.progress.Txid) {
			c.cfg.Logger.Warn("the state's table holds an uncommitted batch of another build and is rolled back", "state", name, "txid", uint64(t.progress.Txid))
			if err := c.refill(ctx, t, at); err != nil {
				return err
			}
			continue
		}
		if err := c.align(ctx, t, at, t.pending(snap)); err != nil {
			return err
		}
	}
	return nil
}

// pending reports whether the table holds a batch that is recorded but not committed.
func (t *table) pending(snap *txstate.Snapshot) bool {
	return slices.ContainsFunc(snap.Recorded, func(e txstate.Entry) bool { return e.Txid == t.progress.Txid })
}

// askTable compares a table with the store of a stopped pipeline, and changes neither.
func askTable(ctx context.Context, o *plan.ExternalState, db Store, snap *txstate.Snapshot, log hclog.Logger) (sink.Progress, error) {
	t, err := openTable(o, log)
	if err != nil {
		return sink.Progress{}, err
	}
	defer t.Close(ctx) //nolint:errcheck // it was only asked
	if t.progress, err = t.Progress(ctx); err != nil {
		return t.progress, t.blame(err)
	}
	if t.progress.Txid > 0 { // otherwise the table may not exist yet, and any store would match it
		_, err = t.compare(ctx, db, point{snap.Txid, snap.Chain}, t.pending(snap))
	}
	return t.progress, err
}

// align brings a claimed table to a committed point, or returns why it must not. pending means that the table may be
// one batch ahead: that batch is retried, and is then compared with the table.
func (c *Targets) align(ctx context.Context, t *table, at compute.Head, pending bool) error {
	v, err := t.compare(ctx, c.store(), point{at.Txid, at.Chain}, pending)
	if err != nil {
		return err
	}
	if v.refill != "" {
		c.cfg.Logger.Warn("the state's table is filled from the store", "state", t.of.Schema.Name, "why", v.refill, "txid", uint64(at.Txid), "was", uint64(t.progress.Txid))
		return c.refill(ctx, t, at)
	}
	t.validated = t.progress
	return nil
}

// verdict says what a usable table needs before the run continues. refill is the reason to refill it, or empty.
type verdict struct{ refill string }

// compare validates the table's progress against the ledger.
func (t *table) compare(ctx context.Context, db Store, at point, pending bool) (verdict, error) {
	p, name := t.progress, t.of.Schema.Name
	// A refill destroys what the table holds, so every remedy names it last.
	refill := cmdline.Run.With(cmdline.Refill.Set(name))
	fail := func(code batch.Code, advice phrase.Phrase, format string, args ...any) (verdict, error) {
		advice = phrase.Of("%s; to replace the table's rows with the store's, %s", advice, refill.Run())
		return verdict{}, t.blame(phrase.NewError(batch.Permanent, code, "", fmt.Errorf(format, args...), advice))
	}
	if pending && p.Txid == at.txid+1 {
		return verdict{}, nil
	}
	if p.Txid > at.txid {
		return fail(batch.CodeSinkAhead, remedy.FindStore, "the table holds txid %d, the store ends at txid %d", p.Txid, at.txid)
	}
	empty, err := t.rows.Empty(ctx)
	if err != nil {
		return verdict{}, t.blame(err)
	}
	switch {
	case p.Txid == 0 && !empty:
		return fail(batch.CodeSinkDiffers, phrase.Plain("name another table"), "the table has rows, but no progress record shows that they belong to this state; the store ends at txid %d", at.txid)
	case p.Txid == 0 && at.txid == 0:
		return verdict{}, nil
	case p.Txid == 0:
		return verdict{"it is new"}, nil
	}
	if empty {
		rows, err := hasRows(ctx, db, name)
		switch {
		case err != nil:
			return verdict{}, err
		case rows && at.is(p): // otherwise it may have been empty at that txid
			if refused, err := hasRefusals(ctx, db, name); err != nil || refused {
				return verdict{"it is empty, and has refused rows before"}, err
			}
			return fail(batch.CodeSinkBehind, phrase.Plain("restore the table from a backup"), "the table says that it holds txid %d, and is empty; the store, at txid %d, has rows of the state", p.Txid, at.txid)
		}
	}
	if at.is(p) {
		return verdict{}, nil
	}
	same, changed, err := since(ctx, db, p, at, name)
	switch {
	case err != nil:
		return verdict{}, err
	case p.Txid == at.txid || !same:
		return fail(batch.CodeSinkDiffers, remedy.FindStore,
			"the table holds txid %d of another history, or of one that the ledger no longer has; the store ends at txid %d", p.Txid, at.txid)
	case changed:
		return verdict{"it is behind"}, nil
	}
	return verdict{}, nil
}

// since reports whether a table's point is in the store's history, and whether a later batch has changed the state.
func since(ctx context.Context, db Store, p sink.Progress, at point, name string) (same, changed bool, err error) {
	for e, err := range db.Store().Entries(ctx, p.Txid, at.txid) {
		switch {
		case err != nil:
			return false, false, err
		case e.Txid == p.Txid:
			if e.Chain != p.Chain {
				return false, false, nil
			}
			same = true
		case !same:
			return false, false, nil
		case plandiff.MayChangeRows(e.Migrated, name), slices.ContainsFunc(e.States, func(d txstate.StateDigest) bool { return d.State == name }):
			return true, true, nil
		}
	}
	return same, false, nil
}

// hasRefusals reports whether the ledger shows that a state's table has refused a row.
func hasRefusals(ctx context.Context, db Store, name string) (bool, error) {
	for e, err := range db.Store().Entries(ctx, 1, 0) {
		if err != nil || slices.ContainsFunc(e.Refusals, func(r txstate.Refusal) bool { return r.State == name }) {
			return err == nil, err
		}
	}
	return false, nil
}

func hasRows(ctx context.Context, db Store, name string) (bool, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, err := range snap.Scan(ctx, name, nil, nil) {
		return err == nil, err
	}
	return false, nil
}

// refill replaces a table's rows with those of the store, whose last commit is at.
func (c *Targets) refill(ctx context.Context, t *table, at compute.Head) error {
	snap, err := c.store().Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if snap.Txid() != at.Txid {
		panic(fmt.Sprintf("exec: state %s is to be filled at txid %d, the store is at txid %d", t.of.Schema.Name, at.Txid, snap.Txid()))
	}
	r := sink.Refill{Progress: sink.Progress{Txid: at.Txid, Epoch: c.epoch, Chain: at.Chain}}
	if err := c.keepExpired(ctx, &r, at, snap, t); err != nil {
		return c.cfg.Program.Located(err, at.Txid)
	}
	r.Rows = tableRows(ctx, snap, t.of.Schema)
	if c.cfg.Program.OnBad != plan.Stop {
		r.Refused = func(key []byte, cause string) {
			c.cfg.Logger.Warn("the table refuses a row of the state and is filled without it",
				"state", t.of.Schema.Name, "key", string(key), "cause", cause)
		}
	}
	t.claimed = false
	if err := t.rows.Refill(ctx, r); err != nil {
		return t.blame(err)
	}
	t.claimed = true
	t.progress = r.Progress
	t.validated = r.Progress
	return nil
}

// withDrops adds deletions for the rows of the windows that the batch drops, if the table expires them. The batch writes
// to none of these windows, and the store stays at the previous batch until the delivery has ended.
func (c *Targets) withDrops(ctx context.Context, res *compute.Result, o *plan.ExternalState, out *sink.Output) (*sink.Output, error) {
	set := res.SetOf(o.Schema.Name)
	if !o.Expires || set == nil || len(set.DropWindows) == 0 {
		return out, nil
	}
	at := batch.Partition{Source: o.Schema.Name, Number: int32(c.cfg.Program.Shards)}
	return withRecords(*out, func(yield func(sink.Part) bool) error {
		more := true
		if err := sourceOf(out)(func(p sink.Part) bool { more = yield(p); return more }); err != nil || !more {
			return err
		}
		return c.dropped(ctx, o.Schema, set.DropWindows, func(records []sink.Record) bool {
			return yield(sink.Part{Partition: at, Records: records})
		})
	}, derivedBytes(res.Job.Space), res.Job.Space)
}

// dropped passes the deletions of all rows of some windows to yield, some at a time, until that returns false.
func (c *Targets) dropped(ctx context.Context, s state.Schema, starts [][]byte, yield func([]sink.Record) bool) error {
	const pieceRecords = 512
	snap, err := c.store().Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	w, n := newRowsOut(s), 0
	for _, start := range starts {
		for row, err := range snap.Scan(ctx, s.Name, start, enc.PrefixEnd(start)) {
			if err == nil {
				err = w.add(n, row.Key, nil)
			}
			n++
			if err != nil || n%pieceRecords == 0 && !yield(w.take()) {
				return err
			}
		}
	}
	yield(w.take())
	return nil
}

// offer returns the deliveries for the tables that do not hold the batch yet, after bringing each of them to the
// previous batch.
func (c *Targets) offer(ctx context.Context, at compute.Head, res *compute.Result, chain uint64) ([]delivery, error) {
	var all []delivery
	for i, t := range c.outside {
		if !t.claimed {
			if err := t.claim(ctx, c.epoch); err != nil {
				return nil, err
			}
		}
		next := point{res.Job.Txid, chain}
		switch p := t.progress; {
		case next.is(p) && !t.mayHaveOtherRows(res.Job.Attempt):
			c.cfg.Logger.Info("the state's table holds the batch already", "state", t.of.Schema.Name, "txid", uint64(res.Job.Txid))
			t.validated = p
			continue
		case next.is(p) && t.overwrites():
			// The earlier attempt had the same input, so it has changed the same keys.
			c.cfg.Logger.Info("the state's table holds the batch, and gets its rows again",
				"state", t.of.Schema.Name, "txid", uint64(res.Job.Txid))
		case p.Txid == res.Job.Txid:
			// The table has an earlier attempt of the batch, which never committed and may have computed other rows.
			c.cfg.Logger.Warn("the state's table holds an uncommitted attempt of the batch and is rolled back to the previous batch", "state", t.of.Schema.Name, "txid", uint64(res.Job.Txid))
			if err := c.refill(ctx, t, at); err != nil {
				return nil, err
			}
		case p.Txid != t.validated.Txid || p.Chain != t.validated.Chain:
			if err := c.align(ctx, t, at, false); err != nil {
				return nil, err
			}
		}
		if !t.holds(res.Job.Txid) { // otherwise the progress cannot show whether this attempt has arrived
			t.attempt = res.Job.Attempt
		}
		changes := *res.Changes[i] // a copy, so that a retried commit starts from the same changes
		changes.Epoch, changes.Chain = c.epoch, chain
		out, err := c.withDrops(ctx, res, t.of, &changes)
		if err == nil {
			out, err = withoutRefused(out, t.of.Schema.Name, res.Job)
		}
		if err == nil {
			out, err = c.admitDrops(t, &changes, out)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, delivery{target: &t.target, out: out, table: t})
	}
	return all, nil
}

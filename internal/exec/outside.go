package exec

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/query"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// An outside state is written through: the local store has it as it has any other, and answers all reads, while a table outside takes
// what each batch makes of it before the batch commits. The table says which point of the ledger it stands at (a txid and the chain up to it), so that
// it can be held against the ledger. As the local rows are the truth, a table that stands anywhere else in the same history is brought back by
// them.

// table is an outside state of the run, with what is known of it. It belongs to Open, then to Commit.
type table struct {
	target
	rows sink.Table // the target's Sink
	of   *plan.Outside
	// stands is the point that the table was found or left at, and that has been held against the ledger.
	stands sink.Progress
}

func outsideName(state string) string { return "state " + state }

// openTables makes the tables and returns the highest epoch that one of them holds.
func (x *Executor) openTables(ctx context.Context) (highest batch.Epoch, err error) {
	if !x.cfg.Deliver {
		return 0, nil
	}
	for _, name := range x.cfg.Refill {
		if !slices.ContainsFunc(x.plan.Outside, func(o *plan.Outside) bool { return o.Schema.Name == name }) {
			return 0, batch.NewError(batch.Permanent, batch.CodeConfiguration, "refill", fmt.Errorf("no state %s lies outside", name), "name a state that is written through")
		}
	}
	for _, o := range x.plan.Outside {
		t, err := openTable(o, x.log)
		if err != nil {
			return 0, err
		}
		x.outside = append(x.outside, t)
		p, err := t.Progress(ctx)
		if err != nil {
			return 0, sinkError(t.name, err)
		}
		highest = max(highest, p.Epoch)
	}
	return highest, nil
}

func openTable(o *plan.Outside, log hclog.Logger) (*table, error) {
	name := outsideName(o.Schema.Name)
	out, err := o.Open(plan.Env{Logger: log.With("state", o.Schema.Name)})
	if err != nil {
		return nil, sinkError(name, err)
	}
	return &table{target: target{Sink: out, name: name}, rows: out, of: o}, nil
}

// point is a committed batch: what a table says of itself when it has all up to there.
type point struct {
	txid  batch.Txid
	chain uint64
}

func (p point) progress(epoch batch.Epoch) sink.Progress {
	return sink.Progress{Txid: p.txid, Epoch: epoch, Chain: p.chain}
}

func (p point) is(q sink.Progress) bool { return p.txid == q.Txid && p.chain == q.Chain }

// claimTables takes all tables over and brings them to where the store is, if that can be done without losing anything.
func (x *Executor) claimTables(ctx context.Context, snap *txstate.Snapshot) error {
	at := point{snap.Txid, snap.Chain}
	for _, t := range x.outside {
		if err := t.claim(ctx, x.epoch); err != nil {
			return err
		}
		name := t.of.Schema.Name
		if slices.Contains(x.cfg.Refill, name) {
			x.log.Info("the state's table is filled again, as asked for", "state", name, "txid", uint64(at.txid), "was", uint64(t.progress.Txid))
			if err := x.refill(ctx, t, at); err != nil {
				return err
			}
			continue
		}
		if x.cfg.Fresh && snap.Txid == 0 && len(snap.Recorded) == 0 && t.progress.Txid != 0 {
			x.log.Warn("the state's table holds rows of another run of the pipeline, which go: it starts over", "state", name, "txid", uint64(t.progress.Txid))
			if err := x.refill(ctx, t, at); err != nil {
				return err
			}
			continue
		}
		if err := x.align(ctx, t, at, t.pending(snap)); err != nil {
			return err
		}
	}
	return nil
}

// pending tells whether the table stands at a batch that is recorded and hasn't committed.
func (t *table) pending(snap *txstate.Snapshot) bool {
	return slices.ContainsFunc(snap.Recorded, func(e txstate.Entry) bool { return e.Txid == t.progress.Txid })
}

// askTable holds a table against a store at rest, and changes neither.
func askTable(ctx context.Context, o *plan.Outside, db *pebblestate.DB, snap *txstate.Snapshot, log hclog.Logger) (sink.Progress, error) {
	t, err := openTable(o, log)
	if err != nil {
		return sink.Progress{}, err
	}
	defer t.Close(ctx) //nolint:errcheck // it was only asked
	if t.progress, err = t.Progress(ctx); err != nil {
		return t.progress, sinkError(t.name, err)
	}
	if t.progress.Txid > 0 { // otherwise it may not have been made yet, and is the same to every store
		_, err = t.compare(ctx, db, point{snap.Txid, snap.Chain}, t.pending(snap))
	}
	return t.progress, err
}

// align brings a claimed table to a committed point, or says why that isn't for it to do. pending says that the table may be a batch ahead: that
// batch comes again, and is held against it then.
func (x *Executor) align(ctx context.Context, t *table, at point, pending bool) error {
	v, err := t.compare(ctx, x.cfg.DB, at, pending)
	if err != nil {
		return err
	}
	if v.refill != "" {
		x.log.Warn("the state's table is filled from the store", "state", t.of.Schema.Name, "why", v.refill, "txid", uint64(at.txid), "was", uint64(t.progress.Txid))
		return x.refill(ctx, t, at)
	}
	t.stands = t.progress
	return nil
}

// verdict says what a table that a run may go on with needs before; refill is why it is to be filled, empty if it isn't.
type verdict struct{ refill string }

// compare holds what a table says of itself against the ledger.
func (t *table) compare(ctx context.Context, db *pebblestate.DB, at point, pending bool) (verdict, error) {
	p, name := t.progress, t.of.Schema.Name
	refill := fmt.Sprintf("run once with --refill %s, which makes the rows those of the store; or ", name)
	fail := func(code batch.Code, remedy, format string, args ...any) (verdict, error) {
		return verdict{}, sinkError(t.name, batch.NewError(batch.Permanent, code, "", fmt.Errorf(format, args...), remedy))
	}
	if pending && p.Txid == at.txid+1 {
		return verdict{}, nil
	}
	if p.Txid > at.txid {
		return fail(batch.CodeSinkAhead, refill+"name the data directory that the pipeline last ran in", "the table holds txid %d, the store ends at txid %d", p.Txid, at.txid)
	}
	empty, err := t.rows.Empty(ctx)
	if err != nil {
		return verdict{}, sinkError(t.name, err)
	}
	switch {
	case p.Txid == 0 && !empty:
		return fail(batch.CodeSinkDiffers, refill+"empty it, or name another table", "the table has rows, and nothing says that they are this state's; the store ends at txid %d", at.txid)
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
			return fail(batch.CodeSinkBehind, refill+"restore its rows", "the table says that it holds txid %d, and is empty; the store, at txid %d, has rows of the state", p.Txid, at.txid)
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
		return fail(batch.CodeSinkDiffers, refill+"name the data directory of the run that wrote the table",
			"the table holds txid %d of another history, or of one that the ledger no longer has; the store ends at txid %d", p.Txid, at.txid)
	case changed:
		return verdict{"it is behind"}, nil
	}
	return verdict{}, nil
}

// since tells whether a table's point lies in the store's history, and whether a batch behind it has changed the state.
func since(ctx context.Context, db *pebblestate.DB, p sink.Progress, at point, name string) (same, changed bool, err error) {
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
		case len(e.Migrated) > 0, slices.ContainsFunc(e.States, func(d txstate.StateDigest) bool { return d.State == name }):
			return true, true, nil
		}
	}
	return same, false, nil
}

func hasRows(ctx context.Context, db *pebblestate.DB, name string) (bool, error) {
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

// refill makes a table's rows those of the store, which is at a point.
func (x *Executor) refill(ctx context.Context, t *table, at point) error {
	snap, err := x.cfg.DB.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if snap.Txid() != at.txid {
		panic(fmt.Sprintf("exec: state %s is to be filled at txid %d, the store is at txid %d", t.of.Schema.Name, at.txid, snap.Txid()))
	}
	r := sink.Refill{Progress: at.progress(x.epoch)}
	if r.Keep, err = x.keeps(ctx, snap, t.of); err != nil {
		return x.located(err, at.txid)
	}
	r.Rows = tableRows(ctx, snap, t.of.Schema)
	t.claimed = false
	if err := t.rows.Refill(ctx, r); err != nil {
		return sinkError(t.name, err)
	}
	t.claimed, t.progress, t.stands = true, r.Progress, r.Progress
	return nil
}

// keeps says for a refill which rows the table keeps though the store has dropped them: those of windows that began before this time. No batch behind the
// committed one, such as an attempt that the table took and the store didn't, can have written to any of these: they have closed.
func (x *Executor) keeps(ctx context.Context, snap *pebblestate.Snapshot, o *plan.Outside) (int64, error) {
	if o.Expires || snap.Txid() == 0 {
		return sink.NoTimestamp, nil
	}
	x.mu.Lock()
	first, ok := x.firstOpen(o.Schema.Name)
	x.mu.Unlock()
	if !ok {
		return sink.NoTimestamp, nil
	}
	for row, err := range snap.Scan(ctx, o.Schema.Name, nil, nil) {
		if err != nil {
			return 0, err
		}
		start, _, err := value.DecodeKey(row.Key)
		if err != nil {
			return 0, batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "refill", fmt.Errorf("state %s, key %x: %w", o.Schema.Name, row.Key, err), "restore a savepoint, or rebuild by replay")
		}
		first = min(first, start.Nanos())
		break
	}
	return time.Unix(0, first).Truncate(time.Second).UnixNano(), nil
}

// firstOpen is the earliest start of a window that the next batch may write to; ok is false if the state has no windows in time, or none has closed.
func (x *Executor) firstOpen(name string) (start int64, ok bool) {
	for _, e := range x.plan.Exchanges {
		st := e.State
		if e.Output != nil && e.Output.Schema.Name == name {
			st = e.Output
		}
		if st == nil || st.Schema.Name != name || st.Schema.Window == nil && st.Gap == 0 {
			continue
		}
		mark := x.times.least(e.State.TimeSources)
		if e.State.Clock == plan.ClockBatch {
			mark = x.clock.UnixNano()
		}
		switch {
		case mark == txstate.NoTime:
			return 0, false
		case st.Schema.Window == nil:
			return mark - st.Gap, true
		}
		l := st.Schema.Window.Layout()
		return slices.Min(l.Starts([]int64{mark}, mark)), true
	}
	return 0, false
}

// tableRows iterates over all rows of a state, as tables take them.
func tableRows(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema) iter.Seq2[*sink.Record, error] {
	return func(yield func(*sink.Record, error) bool) {
		w := rowsOut{schema: s}
		for row, err := range snap.Scan(ctx, s.Name, nil, nil) {
			var r sink.Record
			if err == nil {
				r, err = w.record(row.Key, row.Value)
			}
			if !yield(&r, err) || err != nil {
				return
			}
		}
	}
}

// rowsOut writes the rows of a state as tables take them.
type rowsOut struct {
	schema state.Schema
	row    []value.Value
}

// record makes the record of a row; a nil value removes it.
func (w *rowsOut) record(key, val []byte) (r sink.Record, err error) {
	r.Timestamp = sink.NoTimestamp
	if w.row, err = query.Key(w.schema, key); err != nil {
		return r, err
	}
	cols := query.Columns(w.schema)
	r.Key = appendObject(nil, cols, w.row)
	if val == nil {
		return r, nil
	}
	if w.row, err = query.Decode(w.row[:0], w.schema, key, val); err != nil {
		return r, err
	}
	r.Value = appendObject(make([]byte, 0, 2*len(r.Key)+16*len(w.schema.Values)), cols, w.row)
	return r, nil
}

// appendObject writes the first columns of a row, as many as there are values.
func appendObject(dst []byte, cols []state.Column, row []value.Value) []byte {
	dst = append(dst, '{')
	for i, v := range row {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(value.AppendJSON(dst, value.StringOf(cols[i].Name)), ':')
		dst = value.AppendJSON(dst, v)
	}
	return append(dst, '}')
}

// expire notes that a row is removed for its age alone.
func (f *flight) expire(name string, key []byte) {
	if f.expired == nil {
		f.expired = map[string]map[string]bool{}
	}
	if f.expired[name] == nil {
		f.expired[name] = map[string]bool{}
	}
	f.expired[name][string(key)] = true
}

// collectOutside writes down what the batch makes of the outside states.
func (x *Executor) collectOutside(f *flight) error {
	if !x.cfg.Deliver || f.again {
		return nil
	}
	f.changes = make([]*sink.Output, len(x.plan.Outside))
	for i, o := range x.plan.Outside {
		name := o.Schema.Name
		out := &sink.Output{Txid: f.b.Txid, Time: f.b.Time}
		f.changes[i] = out
		set := f.setOf(name)
		if set == nil {
			continue
		}
		w := rowsOut{schema: o.Schema}
		for shard, writes := range set.Shards {
			part := sink.Part{Partition: batch.Partition{Source: name, Number: int32(shard)}}
			for j := range writes {
				wr := &writes[j]
				switch {
				case wr.Op == state.Merge:
					panic("exec: state " + name + " lies outside, too, and is written as merge operands")
				case wr.Op == state.Delete && !o.Expires && f.expired[name][string(wr.Key)]:
					continue
				}
				r, err := w.record(wr.Key, wr.Value)
				if err != nil {
					return err
				}
				r.Offset = int64(j)
				part.Records = append(part.Records, r)
			}
			if len(part.Records) > 0 {
				out.Parts = append(out.Parts, part)
				out.Count += int64(len(part.Records))
			}
		}
	}
	return nil
}

// drops adds the rows of windows that the batch drops, none of which it writes to, for a table that wants them gone, too. The store is at the batch before.
func (x *Executor) drops(ctx context.Context, f *flight, o *plan.Outside, out *sink.Output) error {
	set := f.setOf(o.Schema.Name)
	if !o.Expires || set == nil || len(set.DropWindows) == 0 {
		return nil
	}
	snap, err := x.cfg.DB.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	w := rowsOut{schema: o.Schema}
	part := sink.Part{Partition: batch.Partition{Source: o.Schema.Name, Number: int32(x.cfg.Shards)}}
	for _, start := range set.DropWindows {
		for row, err := range snap.Scan(ctx, o.Schema.Name, start, enc.PrefixEnd(start)) {
			if err != nil {
				return err
			}
			r, err := w.record(row.Key, nil)
			if err != nil {
				return err
			}
			r.Offset = int64(len(part.Records))
			part.Records = append(part.Records, r)
		}
	}
	if len(part.Records) > 0 {
		out.Parts, out.Count = append(slices.Clip(out.Parts), part), out.Count+int64(len(part.Records))
	}
	return nil
}

// offer says which outside states a batch is still to be given to: those whose tables don't hold it. They stand at the batch before then.
func (x *Executor) offer(ctx context.Context, f *flight, chain uint64) ([]delivery, error) {
	x.mu.Lock()
	at := point{x.txid, x.chain}
	x.mu.Unlock()
	var all []delivery
	for i, t := range x.outside {
		if !t.claimed {
			if err := t.claim(ctx, x.epoch); err != nil {
				return nil, err
			}
		}
		next := point{f.b.Txid, chain}
		switch p := t.progress; {
		case next.is(p):
			x.log.Info("the state's table holds the batch already", "state", t.of.Schema.Name, "txid", uint64(f.b.Txid))
			t.stands = p
			continue
		case p.Txid == f.b.Txid:
			// It was given the batch as it was before: read from other ranges, or made by another pipeline. That never committed.
			x.log.Warn("the state's table holds the batch as it was in an attempt that didn't commit, and is brought back to the one before", "state", t.of.Schema.Name, "txid", uint64(f.b.Txid))
			if err := x.refill(ctx, t, at); err != nil {
				return nil, err
			}
		case p.Txid != t.stands.Txid || p.Chain != t.stands.Chain:
			if err := x.align(ctx, t, at, false); err != nil {
				return nil, err
			}
		}
		out := *f.changes[i] // a repeated commit begins with the same
		out.Epoch, out.Chain = x.epoch, chain
		if err := x.drops(ctx, f, t.of, &out); err != nil {
			return nil, err
		}
		all = append(all, delivery{&t.target, &out, func(p sink.Progress) { t.stands = p }})
	}
	return all, nil
}

func (x *Executor) closeTables(ctx context.Context) error {
	var errs []error
	for _, t := range x.outside {
		errs = append(errs, t.Close(ctx))
	}
	return errors.Join(errs...)
}

// checkOutside panics if the plan's outside states can't be written through: whoever compiled it is at fault.
func checkOutside(p *plan.Plan) {
	for i, o := range p.Outside {
		if i > 0 && p.Outside[i-1].Schema.Name >= o.Schema.Name {
			panic("exec: the plan's outside states aren't in the order of their names: " + o.Schema.Name)
		}
		for _, e := range p.Exchanges {
			if e.State != nil && e.State.Schema.Name == o.Schema.Name && e.State.Mergeable {
				panic("exec: state " + o.Schema.Name + " lies outside, too, and is written as merge operands")
			}
		}
	}
}

// Package convert rewrites the rows that operators have stored in the layouts of earlier releases, most of them under
// format version 1 (docs/internals/format.md).
//
// It holds the only readers of those rows. The new rows are written by the operators' own code. The plan supplies the
// settings of each operator, so a state is converted by the first run of a pipeline that uses it. No input is read.
package convert

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// DB is the part of a pebblestate.DB that a conversion uses.
type DB interface {
	Snapshot() (*pebblestate.Snapshot, error)
	Shards() int
	Convert(ctx context.Context, states []state.Schema, drop []string, fill func(pebblestate.PutWrite) error) error
}

// Conversion is what a store needs before a plan can run on it.
type Conversion struct {
	db     DB
	raises bool // the plan writes rows that format version 1 does not have
	tasks  []task
}

// task converts the states of one operator.
type task struct {
	from   string         // the state whose rows it goes through
	writes []state.Schema // the states that it fills
	drops  []string
	// retimes is set if the timers of from are replaced by those that convert sets.
	retimes bool
	convert func(w *worker, row pebblestate.Row) error
	// convertAll replaces convert if the new rows do not follow from single old ones.
	convertAll func(w *worker) error
}

// Prepare finds the states of a plan that have an earlier layout. keeps, unless it is nil, selects among them: it
// reports whether the stored rows of a state are those of the plan's operator.
func Prepare(db DB, p *plan.Plan, keeps func(name string) bool) (*Conversion, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	stored, err := snap.Schemas()
	if err != nil {
		return nil, err
	}
	c := &Conversion{db: db, tasks: tasksBySchemas(stored)}
	if !snap.BeganEarlier() {
		return c, nil
	}
	c.raises = snap.Format() < pebblestate.FormatVersion && slices.ContainsFunc(p.Exchanges, replaced)
	for _, e := range p.Exchanges {
		if t, ok := taskOf(e); ok && snap.Outdated(t.from) && (keeps == nil || keeps(t.from)) {
			c.tasks = append(c.tasks, t)
		}
	}
	return c, nil
}

// Store prepares and runs the conversion of a store that is a scratch copy, and so needs no savepoint.
func Store(ctx context.Context, db DB, p *plan.Plan, keeps func(name string) bool, log hclog.Logger) error {
	c, err := Prepare(db, p, keeps)
	if err != nil || !c.Needed() {
		return err
	}
	return c.Run(ctx, log)
}

// Needed reports whether Run has anything to do.
func (c *Conversion) Needed() bool { return c.raises || c.HasRows() }

// HasRows reports whether Run reads rows, which it cannot while they are in the slots of a cluster.
func (c *Conversion) HasRows() bool { return len(c.tasks) > 0 }

// Run converts the store in one atomic step, and logs its progress. Its memory does not depend on the size of a state or
// of a key. The old and the new rows are on disk together until it ends.
func (c *Conversion) Run(ctx context.Context, log hclog.Logger) error {
	snap, err := c.db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	var writes []state.Schema
	var drops, retimed []string
	for _, t := range c.tasks {
		writes = append(writes, t.writes...)
		drops = append(drops, t.drops...)
		if t.retimes {
			retimed = append(retimed, t.from)
		}
	}
	if len(retimed) > 0 {
		writes = append(writes, compute.TimersSchema())
	}
	began := time.Now() // clock: for the log
	w := &worker{ctx: ctx, old: snap, shards: c.db.Shards(), progress: progress{log: log, states: len(c.tasks)}}
	err = c.db.Convert(ctx, writes, drops, func(put pebblestate.PutWrite) error {
		w.putWrite = put
		for _, t := range c.tasks {
			if err := w.run(t); err != nil {
				return err
			}
		}
		return w.copyTimers(retimed)
	})
	if err == nil {
		log.Info("the store is converted", "states", len(c.tasks), "rows", w.rows, "took", time.Since(began).Round(time.Millisecond)) // clock: for the log
	}
	return err
}

// worker is one call of Conversion.Run.
type worker struct {
	ctx      context.Context
	old      *pebblestate.Snapshot
	shards   int
	putWrite pebblestate.PutWrite
	failed   error // the error of a write, which is not the fault of a row
	progress
}

func (w *worker) run(t task) error {
	w.begin(t.from)
	if t.convertAll != nil {
		return t.convertAll(w)
	}
	for row, err := range w.scan(t.from) {
		if err != nil {
			return err
		}
		if err := t.convert(w, row); err != nil {
			return w.explain(t.from, row.Key, err)
		}
	}
	return nil
}

// scan yields the old rows of a state, shard by shard.
func (w *worker) scan(name string) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		for shard := range w.shards {
			w.percent = 100 * shard / w.shards
			for row, err := range w.old.ScanShard(w.ctx, name, shard, nil, nil) {
				if !yield(row, err) {
					return
				}
			}
		}
	}
}

// explain returns the error for a row that could not be converted.
func (w *worker) explain(name string, key []byte, err error) error {
	if w.failed != nil {
		return w.failed
	}
	if _, ok := errors.AsType[*batch.Error](err); ok || w.ctx.Err() != nil {
		return err
	}
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "convert",
		phrase.Errorf("%s, key %s: %w", phrase.State(name), value.KeyText(key), err),
		phrase.Of("%s; or rebuild the state %s", remedy.Restore, cmdline.Migrate.With(cmdline.Rebuild.Placeholder("STATE")).By()))
}

// put writes a new row. It does nothing after an error, which it returns again.
func (w *worker) put(name string, write state.Write) error {
	if w.failed == nil {
		w.failed = w.putWrite(name, write)
		w.count()
	}
	return w.failed
}

func (w *worker) set(name string, key, val []byte) error {
	return w.put(name, state.Write{Op: state.Set, Key: key, Value: val})
}

// forestOf returns the trees of a key whose nodes are in the named state.
func (w *worker) forestOf(nodes string, key []byte) *forest {
	return &forest{key: key, row: func(key []byte) ([]byte, error) {
		val, _, err := w.old.Get(w.ctx, nodes, key)
		return val, err
	}}
}

// copyTimers copies the timers of all states except the given ones. It does nothing if except is empty, because the
// timers are then not rewritten.
func (w *worker) copyTimers(except []string) error {
	if len(except) == 0 {
		return nil
	}
	for row, err := range w.scan(compute.TimersState) {
		if err != nil {
			return err
		}
		if owner, _, err := value.ViewKey(row.Key); err == nil && slices.Contains(except, owner.Str()) {
			continue
		}
		if err := w.set(compute.TimersState, row.Key, row.Value); err != nil {
			return err
		}
	}
	return nil
}

// progress logs how far a conversion is.
type progress struct {
	log           hclog.Logger
	state         string
	begun, states int
	percent       int // the progress through the current state's shards
	rows          int64
	logged        time.Time
}

const progressEvery = 5 * time.Second

func (p *progress) begin(name string) {
	p.state, p.percent = name, 0
	p.begun++
	p.report()
}

// count notes a written row.
func (p *progress) count() {
	p.rows++
	if p.rows%1024 == 0 && time.Since(p.logged) >= progressEvery { // clock: for the log
		p.report()
	}
}

func (p *progress) report() {
	p.logged = time.Now() // clock: for the log
	p.log.Info("converting the store", "state", p.state, "of", fmt.Sprintf("%d/%d", p.begun, p.states),
		"shards_done", fmt.Sprintf("%d%%", p.percent), "rows_written", p.rows)
}

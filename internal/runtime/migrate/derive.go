package migrate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// derivation returns the plan that computes the states to refill from states that the migration leaves as they are. It
// returns nil if the recorded batches must be run instead.
func (o Options) derivation(pl *plan.Plan, r *plandiff.Resolution) *plan.Plan {
	if o.FromInput {
		return nil
	}
	d := definition.Derivation(pl, r)
	if d == nil {
		return nil
	}
	return withPoliciesOf(pl, d)
}

// withPoliciesOf gives a derivation the name and the policies for bad rows of its pipeline.
func withPoliciesOf(pl, d *plan.Plan) *plan.Plan {
	// A row that a step fails on stops the migration if it would stop a run. Otherwise it is left out.
	onBad := plan.Skip
	if slices.ContainsFunc(pl.Sources, func(s *plan.Source) bool { return s.OnBad == plan.Stop }) {
		onBad = plan.Stop
	}
	for _, s := range d.Sources {
		s.OnBad = onBad
	}
	for _, p := range pl.StepPolicies {
		if p.OnBad == plan.DeadLetter {
			p.OnBad = plan.Skip
		}
		d.StepPolicies = append(d.StepPolicies, p)
	}
	d.Name = pl.Name
	return d
}

// A derivation's batches end at one of these limits.
const (
	deriveRows  = 50_000
	deriveBytes = 8 << 20
)

// derive runs a derivation over the rows of a store, into a new store in dir. The altered tables have their new columns.
func (m *migration) derive(ctx context.Context, d *plan.Plan, from *pebblestate.DB, altered []Altered, dir string) (*pebblestate.DB, error) {
	head, err := from.Store().Load(ctx)
	if err != nil {
		return nil, err
	}
	clocks, err := m.clocks(ctx, from)
	if err != nil {
		return nil, err
	}
	snap, err := from.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	db, err := m.openScratch(ctx, dir, from.Shards())
	if err != nil {
		return nil, err
	}
	r := &deriver{
		plan: d, at: entryTime(m.now, &head), clocks: clocks, altered: altered, progress: m.step,
		sources: map[string]*memsource.Source{},
	}
	if err := r.run(ctx, snap, db, m.memory()); err != nil {
		return nil, errors.Join(m.explain(err), db.Close())
	}
	return db, nil
}

// explain words the error of a derivation as the pipeline's file does. It removes the txid and the offset, which are
// not the pipeline's.
func (m *migration) explain(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		e.Partition.Topic = "" // the sources of a derivation are the pipeline's stages
		if x := m.Plan.Outline.InternalOf(e.Partition.Source); x != nil {
			e.Partition.Source = x.Name
		}
		*e = *m.Plan.ForUser(*e)
		e.Txid, e.Partition, e.Offset = 0, batch.Partition{}, batch.NoOffset
	}
	return err
}

// memory divides the memory that computing states may use.
func (m *migration) memory() exec.Budget {
	return exec.NewBudget(cmp.Or(m.Plan.Memory, m.MemoryLimit), 0, 0)
}

// openScratch creates an empty store in dir.
func (m *migration) openScratch(ctx context.Context, dir string, shards int) (*pebblestate.DB, error) {
	memory := m.memory()
	return pebblestate.Open(ctx, pebblestate.Options{
		Dir: dir, Pipeline: m.Plan.Name, Shards: shards, CreateIfMissing: true,
		CacheBytes: memory.Cache, MemTableBytes: memory.MemTable, MaxSublevels: memory.Sublevels,
	})
}

// deriver runs a derivation. It reads the records of the next batch while it computes the current one.
type deriver struct {
	plan     *plan.Plan
	at       time.Time        // the timestamp of each batch: that of the migration's ledger entry
	clocks   map[string]int64 // see migration.clocks
	altered  []Altered
	progress func(text string)
	sources  map[string]*memsource.Source // by ID

	x    *exec.Executor
	last batch.Txid // committed
}

// piece is the records of one batch.
type piece struct {
	source  string
	records []batch.Record
}

func partitionOf(source string) batch.Partition {
	return batch.Partition{Source: source, Topic: source}
}

// run computes the derivation's states in db, from the rows of snap.
func (r *deriver) run(ctx context.Context, snap *pebblestate.Snapshot, db *pebblestate.DB, memory exec.Budget) (err error) {
	for _, s := range r.plan.Sources {
		r.sources[s.ID] = memsource.New(s.ID)
		r.sources[s.ID].Shared = true
		r.sources[s.ID].Part(partitionOf(s.ID))
	}
	cfg := exec.Config{
		Plan: r.plan, PlanSum: r.plan.Sum(), Build: exec.Build(), DB: db, Shards: db.Shards(),
		Now: func() time.Time { return r.at },
		Overrides: exec.Overrides{
			Sources: func(id string) (emitter.Emitter, error) { return r.sources[id].Open(), nil },
			Clocks:  r.clocks,
		},
	}
	memory.Bound(&cfg)
	r.x = exec.New(cfg)
	defer func() { err = errors.Join(err, r.x.Close(ctx)) }()
	if _, err := r.x.Open(ctx); err != nil {
		return err
	}
	if err := r.feed(ctx, snap); err != nil || r.last > 0 {
		return err
	}
	return r.commit(ctx, txstate.Entry{}) // a total has its row from the first batch on
}

// feed passes the current results of the stored operators to their sources.
func (r *deriver) feed(ctx context.Context, snap *pebblestate.Snapshot) (err error) {
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	pieces := make(chan piece)
	var readErr error
	go func() {
		defer close(pieces)
		for _, s := range r.plan.Sources {
			if readErr == nil {
				readErr = r.read(reading, snap, s, pieces)
			}
		}
	}()
	var fed int64
	for p := range pieces { // to the end, so that the reader has finished
		if err == nil {
			err = r.process(ctx, p)
		}
		if err != nil {
			cancel()
			continue
		}
		fed += int64(len(p.records))
		r.progress(humanize.Int(fed) + " stored rows read")
	}
	return cmp.Or(err, readErr)
}

// read sends the results of one stored operator in pieces.
func (r *deriver) read(ctx context.Context, snap *pebblestate.Snapshot, s *plan.Source, pieces chan<- piece) error {
	var convert func([]byte) ([]byte, error)
	if i := slices.IndexFunc(r.altered, func(a Altered) bool { return a.Is.Name == s.ID }); i >= 0 {
		convert = alterationOf(r.altered[i].Alteration).Row
	}
	var records []batch.Record
	var data []byte // of records
	var offset int64
	keep := func(b []byte) []byte {
		data = append(data, b...)
		return data[len(data)-len(b) : len(data) : len(data)]
	}
	data = []byte{} // a nil value would be a tombstone
	err := query.EachResult(ctx, snap, s.Results, query.ResultKeys{ByShard: true}, func(key, row []byte) (err error) {
		if convert != nil {
			if row, err = convert(row); err != nil {
				return err
			}
		}
		records = append(records, batch.Record{Offset: offset, Key: keep(key), Value: keep(row)})
		offset++
		if len(records) < deriveRows && len(data) < deriveBytes {
			return nil
		}
		pieces <- piece{s.ID, records}
		records, data = make([]batch.Record, 0, len(records)), make([]byte, 0, len(data)+len(data)/8)
		return ctx.Err()
	})
	if err == nil && len(records) > 0 {
		pieces <- piece{s.ID, records}
	}
	return err
}

// process makes a batch of a piece.
func (r *deriver) process(ctx context.Context, p piece) error {
	part := r.sources[p.source].Part(partitionOf(p.source))
	part.Records = p.records
	defer func() { part.Records = nil }()
	all := batch.Range{Partition: part.Start.Partition, Start: p.records[0].Offset, End: part.End(), LeaderEpoch: batch.NoEpoch}
	e := txstate.Entry{Ranges: []txstate.RangeEntry{{Range: all}}}
	if all.Start == 0 {
		e.Joined = []batch.Position{part.Start}
	}
	return r.commit(ctx, e)
}

// commit runs the next batch.
func (r *deriver) commit(ctx context.Context, e txstate.Entry) error {
	r.last++
	e.Txid, e.Attempt, e.Time = r.last, batch.Attempt{Epoch: r.x.Epoch(), N: 1}, r.at
	return r.x.Drive(ctx, []txstate.Entry{e}, 1)
}

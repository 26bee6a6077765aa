package migrate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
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

// derive runs a derivation over the rows of a store, into a new store in dir.
func (m *migration) derive(ctx context.Context, d *plan.Plan, from *pebblestate.DB, dir string) (_ *pebblestate.DB, err error) {
	snap, err := from.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	db, err := m.openScratch(ctx, dir, from.Shards())
	if err != nil {
		return nil, err
	}
	r := &deriver{plan: d, db: db, sources: map[string]*memsource.Source{}}
	for _, s := range d.Sources {
		r.sources[s.ID] = memsource.New(s.ID)
	}
	for _, s := range d.Sources {
		if err := r.feed(ctx, snap, s); err != nil {
			return nil, errors.Join(err, db.Close())
		}
	}
	if r.last == 0 { // a total has its row from the first batch on
		if err := r.commit(ctx, txstate.Entry{}); err != nil {
			return nil, errors.Join(err, db.Close())
		}
	}
	return db, nil
}

// openScratch creates an empty store in dir.
func (m *migration) openScratch(ctx context.Context, dir string, shards int) (*pebblestate.DB, error) {
	memory := exec.NewBudget(cmp.Or(m.Plan.Memory, m.MemoryLimit), 0, 0)
	return pebblestate.Open(ctx, pebblestate.Options{
		Dir: dir, Pipeline: m.Plan.Name, Shards: shards, CreateIfMissing: true,
		CacheBytes: memory.Cache, MemTableBytes: memory.MemTable, MaxSublevels: memory.Sublevels,
	})
}

// deriver runs a derivation, and holds the records of one batch at a time.
type deriver struct {
	plan    *plan.Plan
	db      *pebblestate.DB
	sources map[string]*memsource.Source // by ID
	last    batch.Txid                   // committed
}

// feed passes the current results of a stored operator to its source.
func (r *deriver) feed(ctx context.Context, snap *pebblestate.Snapshot, s *plan.Source) error {
	part := r.sources[s.ID].Part(batch.Partition{Source: s.ID, Topic: s.ID})
	var offset int64
	size := 0
	err := query.EachResult(ctx, snap, s.Results, query.ResultKeys{}, func(key, row []byte) error {
		part.Records = append(part.Records, batch.Record{Offset: offset, Key: append([]byte{}, key...), Value: append([]byte{}, row...)})
		offset, size = offset+1, size+len(key)+len(row)
		if len(part.Records) < deriveRows && size < deriveBytes {
			return nil
		}
		size = 0
		return r.run(ctx, part)
	})
	if err != nil {
		return err
	}
	return r.run(ctx, part)
}

// run makes a batch of a partition's records, and removes them.
func (r *deriver) run(ctx context.Context, part *memsource.Part) error {
	if len(part.Records) == 0 {
		return nil
	}
	all := batch.Range{Partition: part.Start.Partition, Start: part.Records[0].Offset, End: part.End(), LeaderEpoch: batch.NoEpoch}
	e := txstate.Entry{Ranges: []txstate.RangeEntry{{Range: all}}}
	if all.Start == 0 {
		e.Joined = []batch.Position{part.Start}
	}
	err := r.commit(ctx, e)
	part.Records = nil
	return err
}

// commit runs the next batch.
func (r *deriver) commit(ctx context.Context, e txstate.Entry) error {
	at := time.Unix(0, 0).UTC()
	x := exec.New(exec.Config{
		Plan: r.plan, PlanSum: r.plan.Sum(), Build: exec.Build(), DB: r.db, Shards: r.db.Shards(),
		Now:       func() time.Time { return at },
		Overrides: exec.Overrides{Sources: func(id string) (emitter.Emitter, error) { return r.sources[id].Open(), nil }},
	})
	if _, err := x.Open(ctx); err != nil {
		return errors.Join(err, x.Close(ctx))
	}
	r.last++
	e.Txid, e.Attempt, e.Time = r.last, batch.Attempt{Epoch: x.Epoch(), N: 1}, at
	return errors.Join(x.Drive(ctx, []txstate.Entry{e}, 1), x.Close(ctx))
}

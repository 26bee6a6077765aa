package fill

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Tables keeps the copies of some tables of a database, from the records of their plan.Received sources.
type Tables struct {
	feeder   *feeder
	sourceAt map[string]int
}

// NewTables returns the step for the named sources of a pipeline.
func NewTables(ctx context.Context, env *Env, pipeline *plan.Plan, sources []string) (_ *Tables, err error) {
	t := &Tables{sourceAt: map[string]int{}}
	p := pipeline.FillPlanner.Tables(sources)
	p.Name = pipeline.Name
	for i, s := range p.Sources {
		t.sourceAt[s.ID] = i
	}
	if t.feeder, err = newFeeder(ctx, env, p, nil); err != nil {
		return nil, err
	}
	return t, nil
}

// Store returns the staged store that has the tables.
func (t *Tables) Store() *pebblestate.DB { return t.feeder.db }

// Close closes that store.
func (t *Tables) Close() error { return t.feeder.close() }

// HasRejected reports whether the policy of a source has left out a bad record.
func (t *Tables) HasRejected() bool { return t.feeder.rejected > 0 }

// TakeRecords receives records of a source, which are valid only during the call.
type TakeRecords = func(source string, c *batch.Chunk) error

// Apply applies the records that read passes on.
func (t *Tables) Apply(ctx context.Context, read func(TakeRecords) error) error {
	return t.feeder.run(ctx, time.Unix(0, 0), false, func(mayCut func() error) error {
		return read(func(source string, c *batch.Chunk) error {
			i := t.sourceAt[source]
			if q := t.feeder.queues[i]; q.fields == nil {
				q.fields = slices.Clone(c.Fields)
			}
			for k := range c.Records {
				t.feeder.add(i, nil, nil, c.Records[k].Value)
			}
			return mayCut()
		})
	})
}

package fill

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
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

// Load stores the copy of a table, which has the given number of records: one that empties the table, and then its rows.
// They must be the first records of their source.
func (t *Tables) Load(ctx context.Context, source string, records int64, read ReadRecords) error {
	c := &tableCopy{work: "storing table " + source, progress: t.feeder.env.Progress, records: records, unnumbered: read}
	c.report()
	q := t.feeder.queues[t.sourceAt[source]]
	e := t.feeder.nextEntry(time.Unix(0, 0))
	e.Joined = []batch.Position{q.start}
	e.Ranges = []txstate.RangeEntry{{Range: q.offer(0, records, c.read)}}
	if err := t.feeder.load(ctx, e, c.report); !errors.Is(err, errNeedsPieces) {
		q.end = records
		return err
	}

	t.feeder.env.warnOfPieces(c.work)
	return t.Apply(ctx, func(take TakeRecords) error {
		return c.read(ctx, func(chunk *batch.Chunk) error {
			c.report()
			return take(source, chunk)
		})
	})
}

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

// tableCopy gives the records of a copy their offsets, and reports how many have been read.
type tableCopy struct {
	work       string
	progress   func(text string)
	records    int64
	unnumbered ReadRecords

	done     atomic.Int64
	reported string
}

// read is a ReadRecords.
func (c *tableCopy) read(ctx context.Context, yield func(*batch.Chunk) error) error {
	var offset int64
	return c.unnumbered(ctx, func(chunk *batch.Chunk) error {
		for i := range chunk.Records {
			chunk.Records[i].Offset = offset
			offset++
		}
		c.done.Store(offset)
		return yield(chunk)
	})
}

// report may be concurrent with read.
func (c *tableCopy) report() {
	done, rows := max(c.done.Load()-1, 0), c.records-1
	text := RowsDone(done, rows)
	if done == rows {
		text = "writing " + text
	}
	if text != c.reported {
		c.reported = text
		c.progress(c.work + ": " + text)
	}
}

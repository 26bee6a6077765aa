package fill

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// TableCopy is the copy of a table: a record that empties the table, and then its rows.
type TableCopy struct {
	Source         string
	Records, Bytes int64
	Read           ReadRecords // its records need no offsets
}

// The load of a table may spill 1/tableDiskShare of the free space. That is more than a join may, because its result is
// no larger than its input.
const tableDiskShare = 2

// spillBytes estimates the temporary space that a load takes. Each row spills as a delta, and again as a write.
func (c *TableCopy) spillBytes() int64 {
	const perRecord = 16
	return 2 * (c.Bytes + perRecord*c.Records)
}

// Load stores some copies, which must be the first records of their sources. A large copy is one batch if there is room
// for that. The others share their pieces.
func (t *Tables) Load(ctx context.Context, copies []TableCopy) error {
	env := t.feeder.env
	var inPieces []*copyReader
	for _, c := range copies {
		r := &copyReader{table: c, progress: env.Progress}
		if env.isFull(int(c.Records), int(c.Bytes)) {
			err := t.loadWhole(ctx, r)
			if err == nil {
				continue
			}
			if !errors.Is(err, errNeedsPieces) {
				return err
			}
			env.warnOfPieces("table " + c.Source + " is stored")
		}
		inPieces = append(inPieces, r)
	}
	return t.Apply(ctx, func(take TakeRecords) error {
		for _, r := range inPieces {
			err := r.read(ctx, func(chunk *batch.Chunk) error {
				r.report()
				return take(r.table.Source, chunk)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// loadWhole stores a copy in one batch. It may return errNeedsPieces.
func (t *Tables) loadWhole(ctx context.Context, r *copyReader) error {
	if free := pebblestate.FreeBytes(t.feeder.env.Host); free >= 0 && r.table.spillBytes() > free/tableDiskShare {
		return errNeedsPieces
	}
	q := t.feeder.queues[t.sourceAt[r.table.Source]]
	e := t.feeder.nextEntry(time.Unix(0, 0))
	e.Joined = []batch.Position{q.start}
	e.Ranges = []txstate.RangeEntry{{Range: q.offer(0, r.table.Records, r.read)}}
	if err := t.feeder.load(ctx, e, tableDiskShare, r.report); err != nil {
		return err
	}
	q.end = r.table.Records
	return nil
}

// copyReader gives the records of a copy their offsets, and reports how many have been read.
type copyReader struct {
	table    TableCopy
	progress func(text string)
	done     atomic.Int64
	reported string
}

// read is a ReadRecords.
func (r *copyReader) read(ctx context.Context, yield func(*batch.Chunk) error) error {
	var offset int64
	return r.table.Read(ctx, func(chunk *batch.Chunk) error {
		for i := range chunk.Records {
			chunk.Records[i].Offset = offset
			offset++
		}
		r.done.Store(offset)
		return yield(chunk)
	})
}

// report may be concurrent with read.
func (r *copyReader) report() {
	done, rows := max(r.done.Load()-1, 0), r.table.Records-1
	text := RowsDone(done, rows)
	if done == rows {
		text = "writing " + text
	}
	if text != r.reported {
		r.reported = text
		r.progress("storing table " + r.table.Source + ": " + text)
	}
}

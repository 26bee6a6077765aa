package fill

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// The records of a load are not rows, which would all spill before the first step has dropped any column. Each record
// names a part of an input, and the stage that receives it reads that part from the snapshot.

const (
	// maxParts limits the parts of one input.
	maxParts = 32
	// partMark begins a record that names a part. It differs from plan.ResultInserted and its relatives.
	partMark = 0xff
	// chunkBytes is how much a stage reads before it passes the rows on.
	chunkBytes = 24 << 10
	// These limit an input in the slots of a cluster that is read at once.
	smallRows  = 16 << 10
	smallBytes = 4 << 20
)

// partitionOf returns the number of the partition whose only record names a part. Partition 0 has the pieces.
func partitionOf(part int) int32 { return int32(part + 1) }

// recordOfPart returns the record of such a partition.
func recordOfPart(partition int32) *batch.Chunk {
	return &batch.Chunk{Records: []batch.Record{{Value: []byte{partMark, byte(partition - 1)}}}}
}

// scan reads all rows of an input in parts, which may be read concurrently and more than once.
type scan struct {
	ctx   context.Context
	snap  *pebblestate.Snapshot
	in    *Input
	parts []partProgress
	small [][]pebblestate.Row // see readSmall; nil for any other input
}

type partProgress struct {
	rows  atomic.Int64
	ended atomic.Bool
}

func newScan(ctx context.Context, snap *pebblestate.Snapshot, in *Input) (*scan, error) {
	parts := 1
	var small [][]pebblestate.Row
	if !in.enumerates() {
		rows, err := estimateRows(ctx, snap, in.State)
		if err != nil {
			return nil, err
		}
		// The number must not depend on the machine, because the order of rows can affect a sum of floats.
		parts = min(1+bits.Len64(uint64(rows)), maxParts)
		if pebblestate.InSlots(snap, in.State) && rows <= smallRows {
			if small, err = readSmall(ctx, snap, in.State); err != nil {
				return nil, err
			}
		}
	}
	return &scan{ctx: ctx, snap: snap, in: in, parts: make([]partProgress, parts), small: small}, nil
}

// readSmall returns the rows of a state by shard, or nil if they exceed smallBytes. It asks each slot of a cluster a few
// times, and not once for each shard.
func readSmall(ctx context.Context, snap *pebblestate.Snapshot, name string) ([][]pebblestate.Row, error) {
	byShard := make([][]pebblestate.Row, snap.Shards())
	size := 0
	for row, err := range snap.Scan(ctx, name, nil, nil) {
		size += len(row.Key) + len(row.Value)
		if err != nil || size > smallBytes {
			return nil, err
		}
		if row.Value == nil {
			row.Value = []byte{}
		}
		shard := state.ShardOf(row.Key, len(byShard))
		byShard[shard] = append(byShard[shard], row)
	}
	return byShard, nil
}

// read passes the rows of a part to take as inserts.
func (s *scan) read(part int, take takeChange) error {
	take = converting(s.in.Convert, take)
	if s.in.enumerates() {
		return query.EachResult(s.ctx, s.snap, s.in.results, query.ResultKeys{ByShard: true}, func(key, row []byte) error {
			return take(key, nil, row)
		})
	}
	shards, parts := s.snap.Shards(), len(s.parts)
	for shard := part * shards / parts; shard < (part+1)*shards/parts; shard++ {
		if err := s.readShard(shard, take); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) readShard(shard int, take takeChange) error {
	if s.small == nil {
		return readShard(s.ctx, s.snap, s.in.State, shard, take)
	}
	for _, row := range s.small[shard] {
		if err := take(row.Key, nil, row.Value); err != nil {
			return err
		}
	}
	return nil
}

// readShard passes each row of one shard of a state to take as an insert. It asks the slots of a cluster if they hold
// the state.
func readShard(ctx context.Context, snap *pebblestate.Snapshot, name string, shard int, take takeChange) error {
	var stopped error
	insert := func(key, row []byte) bool {
		if row == nil {
			row = []byte{}
		}
		stopped = take(key, nil, row)
		return stopped == nil
	}
	var err error
	if pebblestate.InSlots(snap, name) {
		read := pebblestate.SlotRead{State: name, Shard: shard, Ranges: []pebblestate.Range{{}}}
		err = pebblestate.ReadSlots(ctx, snap, read, insert)
	} else {
		err = pebblestate.ReadShard(snap, name, shard, insert)
	}
	return cmp.Or(stopped, err)
}

// progressOf returns how many rows some scans have read, and whether those are all. A scan may be nil.
func progressOf(scans []*scan) (rows int64, ended bool) {
	ended = true
	for _, s := range scans {
		if s == nil {
			continue
		}
		for i := range s.parts {
			ended = ended && s.parts[i].ended.Load()
			rows += s.parts[i].rows.Load()
		}
	}
	return rows, ended
}

// scanningStage replaces each record that names a part with the rows of that part.
type scanningStage struct {
	plan.StageTask
	scan  func() *scan
	meter *effort.Meter

	// These hold the rows that have been read, but not passed on.
	data []byte
	rows []pebblestate.Row
}

// Begin implements plan.StageTask.
func (s *scanningStage) Begin(tc *plan.TaskContext) error {
	s.meter = tc.Meter
	return s.StageTask.Begin(tc)
}

// Row implements plan.StageTask.
func (s *scanningStage) Row(key, record []byte) error {
	if record[0] != partMark {
		return s.StageTask.Row(key, record)
	}
	part := int(record[1])
	progress := &s.scan().parts[part]
	progress.rows.Store(0)
	err := s.scan().read(part, func(key, _, row []byte) error {
		s.add(key, row)
		if len(s.data) < chunkBytes {
			return nil
		}
		return s.flush(progress)
	})
	if err != nil {
		return err
	}
	defer progress.ended.Store(true)
	return s.flush(progress)
}

func (s *scanningStage) add(key, row []byte) {
	start := len(s.data)
	s.data = append(s.data, key...)
	s.data = append(s.data, plan.ResultInserted)
	s.data = append(s.data, row...)
	both := slices.Clip(s.data[start:])
	s.rows = append(s.rows, pebblestate.Row{Key: slices.Clip(both[:len(key)]), Value: both[len(key):]})
}

// flush passes the rows on. It returns a cancellation as an error, so that the scan closes its iterator.
func (s *scanningStage) flush(progress *partProgress) error {
	rows := s.rows
	s.rows = s.rows[:0]
	s.data = make([]byte, 0, chunkBytes+chunkBytes/8) // the stage may still refer to the old rows
	defer progress.rows.Add(int64(len(rows)))
	return s.meter.Catch(func() error {
		for _, row := range rows {
			s.meter.Read(1)
			if err := s.StageTask.Row(row.Key, row.Value); err != nil {
				return err
			}
		}
		return nil
	})
}

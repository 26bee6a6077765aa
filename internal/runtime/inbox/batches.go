package inbox

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file has the methods that the executor calls to plan and commit batches.

// span is what a batch reads of one lane.
type span struct {
	start, end  int64
	first, last uint64 // the segments with its records
	found       bool   // it has records
}

// Choose returns the ranges of the next batch, which start at the given cursors. They end at the first consistent
// checkpoint that reaches the limit, or else at the last one. ok is false if no batch may run yet, because the log
// still lacks the load of a table, or the end of a suspension that blocks the batches.
//
// A batch also ends where a table is suspended, so that the suspension commits even if no later batch can.
func (in *Inbox) Choose(cursorOf func(batch.Partition) int64, limit emitter.Limit) (ranges []batch.Range, ok bool) {
	lanes, segments, ok := in.uncommitted()
	if len(lanes) == 0 {
		return nil, ok
	}
	spans := make(map[*lane]*span, len(lanes))
	for _, l := range lanes {
		from := cursorOf(l.source.Partition())
		spans[l] = &span{start: from, end: from}
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	unloaded := func(l *lane) bool { return spans[l].end <= l.Since }
	waits := func(l *lane) bool {
		if s := spans[l]; s != nil {
			return in.tables.BlocksAt(l.Table, s.end)
		}
		return in.tables.BlocksAt(l.Table, l.Committed)
	}
	var records, bytes int64
	complete := !slices.ContainsFunc(in.lanes, waits)
	waited := !complete
	for _, c := range in.pending {
		if c.number >= segments {
			break
		}
		added := in.extend(spans, c)
		if added > 0 {
			records += added
			bytes += c.size
		}
		full := limit.Records > 0 && records >= limit.Records || limit.Bytes > 0 && bytes >= limit.Bytes
		suspends := added > 0 && !waited && in.tables.Postponed == nil && in.suspends(c)
		waited = slices.ContainsFunc(in.lanes, waits)
		complete = suspends || !waited
		if (full || suspends) && complete && c.ending == atConsistentCheckpoint && !slices.ContainsFunc(lanes, unloaded) {
			break
		}
	}
	if !complete {
		return nil, false
	}
	for _, l := range lanes {
		if s := spans[l]; s.found {
			ranges = append(ranges, batch.Range{
				Partition: l.source.Partition(), Start: s.start, End: s.end,
				Identity: identityOf(s.first, s.last), LeaderEpoch: batch.NoEpoch,
			})
		}
	}
	return ranges, true
}

// uncommitted returns the number of segments up to the last consistent checkpoint, and the lanes that have uncommitted
// records in those segments. ok is false, and there are no lanes, if those segments lack the load of a table, or while
// a suspension blocks the batches.
func (in *Inbox) uncommitted() (lanes []*lane, segments uint64, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.tables.Blocked() {
		return nil, 0, false
	}
	if !in.inconsistent {
		in.closeTail()
	}
	for _, l := range in.lanes {
		if l.consistent <= l.Since {
			return nil, 0, false
		}
		if l.Committed < l.consistent {
			lanes = append(lanes, l)
		}
	}
	return lanes, in.consistent, true
}

// extend adds the records of a segment to the spans that lack them, and returns the number of records added. It leaves
// out those before lane.Since.
func (in *Inbox) extend(spans map[*lane]*span, c *closed) (records int64) {
	for i := range c.parts {
		p := &c.parts[i]
		l := in.byPart[p.partition]
		s := spans[l]
		if s == nil || p.end() <= max(s.end, l.Since) {
			continue
		}
		if !s.found {
			s.first, s.found = c.number, true
		}
		s.last = c.number
		s.end = p.end()
		records = records + p.count
	}
	return records
}

// readBy returns the pending segments up to the checkpoint at which some ranges end. The caller holds in.mu.
func (in *Inbox) readBy(ranges []batch.Range) []*closed {
	var needed uint64
	for _, r := range ranges {
		if _, last, ok := segmentsOf(r); ok && in.byPart[r.Partition] != nil {
			needed = max(needed, last+1)
		}
	}
	if len(in.pending) == 0 || needed <= in.pending[0].number {
		return nil
	}
	last := slices.IndexFunc(in.pending, func(c *closed) bool { return c.number+1 >= needed && c.ending == atConsistentCheckpoint })
	return in.pending[:last+1]
}

// InputOf returns what the store must write with the entry of a batch that has the given ranges. ok is false if that is
// nothing. It includes the segments of earlier batches that have not been written yet.
func (in *Inbox) InputOf(ranges []batch.Range) (_ pebblestate.Input, ok bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	read := in.readBy(ranges)
	if len(read) == 0 {
		return pebblestate.Input{}, false
	}
	return pebblestate.Input{Log: in.name, Segments: segmentsToWrite(read), Read: read[len(read)-1].number + 1}, true
}

// Stored notes that a write with the result of InputOf has succeeded.
func (in *Inbox) Stored(ranges []batch.Range) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, c := range in.readBy(ranges) {
		c.data = nil
	}
}

// Committed notes that the batch with the given ranges has committed.
func (in *Inbox) Committed(ranges []batch.Range) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, r := range ranges {
		if l := in.byPart[r.Partition]; l != nil {
			l.Commit(r.End)
		}
	}
	in.tables.Committed()
	read := in.readBy(ranges)
	for _, c := range read {
		in.bytes -= c.size
		in.applied = c.position
		in.noteDurable(c.position, c.number+1, false)
	}
	clear(read)
	in.pending = in.pending[len(read):]
	signal(in.room)
}

// appliedPosition returns a position in the server's log at which its tables matched the committed rows, or 0 if none
// is known.
func (in *Inbox) appliedPosition() uint64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	behind := func(l *lane) bool { return l.Committed < l.Whole }
	if in.tail.records == 0 && !in.inconsistent && !slices.ContainsFunc(in.lanes, behind) {
		in.applied = in.position
	}
	return in.applied
}

// Ends returns the offsets that cover all that the server has committed by now, including any load. In a bounded run
// they also cover the end of every suspension.
func (in *Inbox) Ends(ctx context.Context) (map[batch.Partition]int64, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-in.fatal:
			cancel(in.Err())
		case <-in.stopped:
			cancel(in.Err())
		case <-ctx.Done():
		}
	}()
	if err := in.sync(ctx); err != nil {
		return nil, err
	}
	if in.cfg.Bounded { // a short run may end before the receiver saves a position that no batch has stored
		if err := in.writeAhead(ctx, nil); err != nil {
			return nil, err
		}
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	ends := make(map[batch.Partition]int64, len(in.lanes))
	for i, l := range in.lanes {
		ends[l.source.Partition()] = in.endOf(i)
	}
	return ends, nil
}

// endOf returns the offset of a table at the last consistent checkpoint. The caller holds in.mu.
func (in *Inbox) endOf(table int) int64 {
	if in.inconsistent {
		return in.lanes[table].consistent
	}
	return in.lanes[table].consistent + in.tail.tables[table].count
}

// inMemory returns the data of a pending segment, or nil if it must be read from the store. lacks is true if the
// segment is known to have no records of the partition. That saves many reads, because the range of one table can span
// the whole copies of others.
func (in *Inbox) inMemory(number uint64, of batch.Partition) (data []byte, lacks bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.pending) == 0 || number < in.pending[0].number || number >= in.segments {
		return nil, false
	}
	c := in.pending[number-in.pending[0].number]
	return c.data, c.partOf(of) == nil
}

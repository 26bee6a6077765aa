package kafka

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// When a topic gains partitions, most keys move, also between its old partitions. They also move from an export's topic
// to that of the later changes. A source whose order matters therefore merges its partitions by timestamp until shortly
// after the last of them has begun. From then on each key stays in its partition, and they are read independently.
//
// The brokers know when each partition begins, so nothing is stored. The ledger records the resulting ranges.

const (
	// producerDelay is how long a producer may go on using a topic's former partitions: the default of its
	// metadata.max.age.ms.
	producerDelay = 5 * time.Minute
	// maxDelayFactor limits that delay to a multiple of the time between the first and the last beginning. A topic whose
	// partitions have all begun at once has not grown, and is spared the cost of merging.
	maxDelayFactor = 10
	// maxCuts is how many batches of one merge may end early. Growth takes about one for each producer. Keys that are
	// spread over the partitions at random would take one for every few records.
	maxCuts = 100
)

// merger is the progress of an emitter's merge. Only the planning goroutine uses it, except for isWaiting.
type merger struct {
	until int64 // the timestamp at which the merge ends
	// mergeEndOffset has, for each partition that is known to reach until, the offset from which it needs no merging.
	mergeEndOffset map[*partition]int64
	cuts           int
	// isWaiting says that records wait for those of a partition that has none to plan.
	isWaiting atomic.Bool
}

// input is a snapshot of a partition, with its range in the next batch, which may be empty.
type input struct {
	batch.Range
	p            *partition
	hasMore      bool // it has records after the range, or that is not known
	isUnreadable bool
}

var _ emitter.Merging = (*Emitter)(nil)

// Merge implements emitter.Merging.
func (e *Emitter) Merge(ctx context.Context, ranges []batch.Range) (_ []batch.Range, isMerged bool, _ error) {
	if !e.orderMatters {
		return ranges, false, nil
	}
	m := &e.merger
	inputs, begins := e.mergeInputs(ranges)
	if len(inputs) < 2 || !slices.ContainsFunc(inputs, m.needsMerging) {
		m.isWaiting.Store(false)
		return ranges, false, nil
	}
	scanned, cut, err := e.scanInputs(ctx, inputs, len(begins) > 1)
	if cause, ok := errors.AsType[*batch.Error](err); ok && cause.Kind == batch.Permanent {
		return ranges, false, nil // the batch fails to read the same range, and reports that
	}
	if err != nil {
		return nil, false, err
	}
	if isWaiting := cut == cutAll; m.isWaiting.Swap(isWaiting) != isWaiting {
		e.wakeAll()
	}
	cut = e.cutAtMoves(scanned, begins, cut)
	var kept []batch.Range
	for i, in := range inputs {
		if end, found := scanned[i].firstAfter(cut); found {
			in.End = end
			in.LeaderEpoch = in.p.unplan(end)
		}
		if in.Start < in.End {
			kept = append(kept, in.Range)
		}
	}
	return kept, true, nil
}

// needsMerging reports whether a partition may have unplanned records from before the end of the merge.
func (m *merger) needsMerging(in input) bool {
	offset, isKnown := m.mergeEndOffset[in.p]
	return !isKnown || in.Start < offset
}

// mergeInputs returns the partitions in order, and the first timestamp of each topic. It begins a new merge if a
// partition has appeared.
func (e *Emitter) mergeInputs(ranges []batch.Range) (inputs []input, begins map[string]int64) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	now := e.now()
	begins = map[string]int64{}
	first, last := now.UnixMilli(), int64(0)
	for _, p := range e.sorted {
		p.mu.Lock()
		in := input{p: p, Range: batch.Range{Partition: p.id, Start: p.buf.planned, End: p.buf.planned}}
		if i, found := slices.BinarySearchFunc(ranges, p.id, batch.Range.Compare); found {
			in.Range = ranges[i]
		}
		end := p.end(e.cfg.Isolation)
		in.isUnreadable = p.trouble(now) != nil
		in.hasMore = in.isUnreadable || !p.answered || end < 0 || in.End < end
		inputs = append(inputs, in)
		if p.firstTimestamp > 0 {
			first = min(first, p.firstTimestamp)
			last = max(last, p.firstTimestamp)
		}
		if earliest := begins[p.id.Topic]; earliest == 0 || p.firstTimestamp > 0 && p.firstTimestamp < earliest {
			begins[p.id.Topic] = p.firstTimestamp
		}
		p.mu.Unlock()
	}
	m := &e.merger
	until := last + min(producerDelay.Milliseconds(), maxDelayFactor*max(last-first, 0))
	if until != m.until || m.mergeEndOffset == nil {
		m.until = until
		m.mergeEndOffset = map[*partition]int64{}
		m.cuts = 0
	}
	return inputs, begins
}

// scanInputs reads the ranges, and returns one result for each input. All records before cut are in those ranges, or in
// earlier batches.
func (e *Emitter) scanInputs(ctx context.Context, inputs []input, hasSeveralTopics bool) (scanned []scannedRange, cut int64, _ error) {
	m := &e.merger
	// If all readable partitions are past the merge, an earlier run has completed it, and an outage need not stop them.
	isUnderWay := slices.ContainsFunc(inputs, func(in input) bool { return !in.isUnreadable && m.needsMerging(in) })
	holdsOthers := func(in input) bool { return isUnderWay && in.hasMore && m.needsMerging(in) }
	cut = noCut
	if slices.ContainsFunc(inputs, func(in input) bool { return in.Start == in.End && holdsOthers(in) }) {
		cut = cutAll
	}
	for _, in := range inputs {
		s, err := e.scan(ctx, in, cut, hasSeveralTopics)
		if err != nil {
			return nil, 0, err
		}
		scanned = append(scanned, s)
		if !in.hasMore && e.now().UnixMilli() > m.until {
			e.noteMergeEnd(in.p, in.End)
		}
		if holdsOthers(in) {
			cut = min(cut, s.maxTimestamp)
		}
	}
	return scanned, cut, nil
}

// noteMergeEnd records the first offset at which a partition is seen to be past the merge.
func (e *Emitter) noteMergeEnd(p *partition, offset int64) {
	if _, isKnown := e.merger.mergeEndOffset[p]; !isKnown {
		e.merger.mergeEndOffset[p] = offset
		e.signal() // records that wait may be free now
	}
}

var errStopScan = errors.New("the rest of the range is not needed")

// scan reads an input's range, up to the first record that has to wait because of the cut. Records without a key have no
// order among the partitions of one topic.
func (e *Emitter) scan(ctx context.Context, in input, cut int64, hasSeveralTopics bool) (scannedRange, error) {
	s := scannedRange{topic: in.Topic, maxTimestamp: math.MinInt64}
	if in.Start == in.End {
		return s, nil
	}
	endOfMerged := in.Start // the offset after the last record before the end of the merge
	err := e.Read(ctx, in.Range, func(c *batch.Chunk) error {
		for i := range c.Records {
			r := &c.Records[i]
			s.maxTimestamp = max(s.maxTimestamp, r.Timestamp)
			if s.maxTimestamp <= e.merger.until {
				endOfMerged = r.Offset + 1
			}
			switch {
			case len(r.Key) > 0:
				s.records = append(s.records, keyed{offset: r.Offset, time: s.maxTimestamp, key: xxhash.Sum64(r.Key)})
			case hasSeveralTopics:
				s.records = append(s.records, keyed{offset: r.Offset, time: s.maxTimestamp})
			default:
				continue
			}
			if s.maxTimestamp > cut {
				return errStopScan
			}
		}
		return nil
	})
	if s.maxTimestamp > e.merger.until {
		e.noteMergeEnd(in.p, endOfMerged)
	}
	if errors.Is(err, errStopScan) {
		return s, nil
	}
	return s, err
}

// cutAtMoves lowers a cut so that the order of the ranges within the batch does no harm.
func (e *Emitter) cutAtMoves(scanned []scannedRange, begins map[string]int64, cut int64) int64 {
	m := &e.merger
	cut = cutAtLaterTopics(scanned, begins, cut)
	if m.cuts == maxCuts {
		return cut
	}
	lower := cutAtMovedKeys(scanned, cut)
	if lower == cut {
		return cut
	}
	m.cuts++
	if m.cuts == maxCuts {
		e.log.Warn("the same keys keep appearing in several partitions, so their records are not put in order within a batch",
			"remedy", "if their order matters, make the producers choose the partition by the key")
	}
	return lower
}

// unplan takes back the planned offsets from end on. It returns the leader epoch of the last record before end.
func (p *partition) unplan(end int64) (epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := &p.buf
	for _, s := range b.outline.stretches {
		if s.end >= end {
			b.planned = end
			return s.epoch
		}
	}
	b.seek(end)
	return b.segs[b.find(end-1)].epoch
}

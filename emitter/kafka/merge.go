package kafka

import (
	"context"
	"errors"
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
// A fill checks the order of the same stretch, so internal/runtime/replay/order_keys.go repeats the rule for its end.

const (
	// producerDelay is how long a producer may go on using a topic's former partitions: the default of its
	// metadata.max.age.ms.
	producerDelay = 5 * time.Minute
	// maxDelayFactor limits that delay to a multiple of the time between the first and the last beginning. A topic whose
	// partitions have all begun at once has not grown, and is spared the cost of merging.
	maxDelayFactor = 10
	// A merge is slow once slowCuts of its batches have ended early for a key that has moved before. Growth moves a key
	// once, but keys that are spread over the partitions at random take a batch for every few records.
	slowCuts = 100
	// slowRecords is how many records of each partition a batch of a slow merge considers. It would keep few of the others,
	// and comparing their keys would cost more than the batch.
	slowRecords = 256
)

// merger is the progress of an emitter's merge. Only the planning goroutine uses it, except for isWaiting.
type merger struct {
	until int64 // the timestamp at which the merge ends
	// mergeEndOffset has, for each partition that is known to reach until, the offset from which it needs no merging.
	mergeEndOffset map[*partition]int64
	// scanned keeps each partition's last scan, so that records that wait are not read again for every batch.
	scanned map[*partition]scannedRange
	// moved has the keys that have ended a range early, each with the timestamp of the record that had to wait.
	moved map[uint64]int64
	cuts  int // see slowCuts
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
		clear(m.scanned)
		return ranges, false, nil
	}
	scanned, err := e.scanInputs(ctx, inputs)
	if cause, ok := errors.AsType[*batch.Error](err); ok && cause.Kind == batch.Permanent {
		return ranges, false, nil // the batch fails to read the same range, and reports that
	}
	if err != nil {
		return nil, false, err
	}
	cut := m.knownUntil(inputs, scanned)
	if isWaiting := cut == cutAll; m.isWaiting.Swap(isWaiting) != isWaiting {
		e.wakeAll()
	}
	if m.cuts >= slowCuts {
		cut = min(cut, timestampAt(scanned, slowRecords))
	}
	e.countCut(cutRanges(scanned, begins, cut))
	var kept []batch.Range
	for i, in := range inputs {
		if s := &scanned[i]; s.kept < len(s.records) {
			in.End = s.records[s.kept].offset
			in.LeaderEpoch = in.p.unplan(in.End)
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
// partition has appeared, or has received its first record.
func (e *Emitter) mergeInputs(ranges []batch.Range) (inputs []input, begins map[string]int64) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	now := e.now()
	begins = map[string]int64{}
	first, last := now.UnixMilli(), int64(0)
	for n, p := range e.sorted {
		p.mu.Lock()
		in := input{p: p, Range: batch.Range{Partition: p.id, Start: p.buf.planned, End: p.buf.planned}}
		if i, found := slices.BinarySearchFunc(ranges, p.id, batch.Range.Compare); found {
			in.Range = ranges[i]
		}
		end := p.end(e.cfg.Isolation)
		in.isUnreadable = p.trouble(now) != nil
		in.hasMore = in.isUnreadable || !p.answered || end < 0 || in.End < end
		inputs = append(inputs, in)
		if in.Start < end {
			p.awaitsFirstRecord = false
		}
		// A topic grows at its end, so an empty last partition may be new, and keys may have moved among the others.
		isLast := n+1 == len(e.sorted) || e.sorted[n+1].id.Topic != p.id.Topic
		if p.firstTimestamp > 0 && (!p.awaitsFirstRecord || isLast) {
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
		m.scanned = map[*partition]scannedRange{}
		m.moved = map[uint64]int64{}
		m.cuts = 0
	}
	return inputs, begins
}

// scanInputs returns the records of each input's range, and notes the partitions that have reached the end of the merge.
func (e *Emitter) scanInputs(ctx context.Context, inputs []input) (scanned []scannedRange, _ error) {
	m := &e.merger
	for _, in := range inputs {
		s, err := e.scan(ctx, in.Range, m.scanned[in.p])
		if err != nil {
			return nil, err
		}
		m.scanned[in.p] = s
		scanned = append(scanned, s)
		// A single timestamp beyond the end of the merge may be an outlier, so both ends of the range must agree.
		if min(s.firstTimestamp(), s.lastTimestamp()) > m.until {
			e.noteMergeEnd(in.p, in.Start)
		} else if !in.hasMore && e.now().UnixMilli() > m.until {
			e.noteMergeEnd(in.p, in.End)
		}
	}
	return scanned, nil
}

// noteMergeEnd records the first offset at which a partition is seen to be past the merge.
func (e *Emitter) noteMergeEnd(p *partition, offset int64) {
	if _, isKnown := e.merger.mergeEndOffset[p]; !isKnown {
		e.merger.mergeEndOffset[p] = offset
		e.signal() // records that wait may be free now
	}
}

// scan returns the records of a range. It reads only those that the previous scan of the partition lacks.
func (e *Emitter) scan(ctx context.Context, r batch.Range, previous scannedRange) (scannedRange, error) {
	s := scannedRange{Range: r}
	unread := r
	if previous.Start <= r.Start && r.Start < previous.End {
		s.records = previous.records[previous.indexOf(r.Start):previous.indexOf(r.End)]
		unread.Start = previous.End
	}
	if unread.Start >= unread.End {
		return s, nil
	}
	err := e.Read(ctx, unread, func(c *batch.Chunk) error {
		for i := range c.Records {
			record := &c.Records[i]
			k := keyed{offset: record.Offset, time: record.Timestamp}
			if len(record.Key) > 0 {
				k.key = xxhash.Sum64(record.Key)
			}
			s.records = append(s.records, k)
		}
		return nil
	})
	return s, err
}

// knownUntil returns the timestamp up to which the records of all partitions are in the scanned ranges, or in earlier
// batches.
func (m *merger) knownUntil(inputs []input, scanned []scannedRange) int64 {
	// If all readable partitions are past the merge, an earlier run has completed it, and an outage need not stop them.
	isUnderWay := false
	for i, in := range inputs {
		if s := &scanned[i]; !in.isUnreadable && m.needsMerging(in) && len(s.records) > 0 && s.firstTimestamp() <= m.until {
			isUnderWay = true
		}
	}
	cut := int64(noCut)
	for i, in := range inputs {
		if in.hasMore && m.needsMerging(in) && (isUnderWay || !in.isUnreadable) {
			cut = min(cut, scanned[i].lastTimestamp())
		}
	}
	return cut
}

// countCut counts a batch toward slowCuts if a record has to wait whose key has moved before.
func (e *Emitter) countCut(waiting []keyed) {
	m := &e.merger
	if m.cuts >= slowCuts {
		return
	}
	hasMovedAgain := false
	for _, r := range waiting {
		if at, found := m.moved[r.key]; found && at != r.time { // the same record can wait for several batches
			hasMovedAgain = true
		}
		m.moved[r.key] = r.time
	}
	if !hasMovedAgain {
		return
	}
	m.cuts++
	if m.cuts == slowCuts {
		e.log.Warn("the same keys keep appearing in several partitions, so batches are small and slow while their records are put in order",
			"until_timestamp", time.UnixMilli(m.until).UTC().Format(time.RFC3339),
			"remedy", "make the producers choose the partition by the key; if any order will do, set the source's order to arrival")
	}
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

package remote

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// minExcess is how many bytes a slot may always read beyond the limits of its ranges.
const minExcess = 256 << 10

// cut says where a range has exceeded its limit on bytes.
type cut struct {
	index       int   // the index of the range in the batch
	offset      int64 // the offset of the first record beyond the limit, which is never the first of the range
	fitting     int64 // the number of records before it
	recordBytes int64 // the mean size of the records that were read from there on
}

// meter measures the ranges that one slot reads in one batch. The master has only estimated their size, so together they
// may take twice their limit. After that, each range ends at its limit, and the batch must be planned again.
type meter struct {
	run    *slotRun
	limit  int64        // the limit on the bytes of each range; 0 for none
	excess atomic.Int64 // how many bytes may still be read beyond the limits

	mu   sync.Mutex // guards cuts; a leaf
	cuts []cut
}

func newMeter(r *slotRun, limit int64, ranges int) *meter {
	m := &meter{run: r, limit: limit}
	m.excess.Store(max(limit*int64(ranges), minExcess))
	return m
}

// exceeded returns the cuts if a range has ended early, and otherwise nil. Call it after all reads have returned.
func (m *meter) exceeded() []cut {
	if m.excess.Load() >= 0 {
		return nil
	}
	return m.cuts
}

var errCut = errors.New("the range has exceeded its limit")

// read is a compute.RangeReader.
func (m *meter) read(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error {
	whole := func(t *plan.Transactions) bool { return t.Commits == r.Source || t.Sources[r.Source] != nil }
	if m.limit == 0 || slices.ContainsFunc(m.run.plan.Transactions, whole) {
		return m.run.worker.read(ctx, source, r, yield)
	}
	var c cut
	var bytes, beyond, beyondBytes int64
	err := m.run.worker.read(ctx, source, r, func(chunk *batch.Chunk) error {
		before := beyondBytes
		for i := range chunk.Records {
			size := recordBytes(&chunk.Records[i])
			bytes += size
			if bytes <= m.limit || c.fitting == 0 {
				c.fitting++
				continue
			}
			if beyond == 0 {
				c.offset = chunk.Records[i].Offset
			}
			beyond, beyondBytes = beyond+1, beyondBytes+size
		}
		if beyond > 0 && m.excess.Add(before-beyondBytes) < 0 {
			return errCut
		}
		return yield(chunk)
	})
	if beyond > 0 {
		c.index, c.recordBytes = slices.Index(m.run.job.Ranges, r), beyondBytes/beyond
		m.mu.Lock()
		defer m.mu.Unlock()
		m.cuts = append(m.cuts, c)
	}
	if errors.Is(err, errCut) {
		return nil // an error would cancel the other ranges before they have found their cuts
	}
	return err
}

// recordBytes is what a record counts towards emitter.Limit.Bytes.
func recordBytes(r *batch.Record) int64 {
	n := len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return int64(n)
}

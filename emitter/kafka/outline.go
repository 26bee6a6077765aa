package kafka

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// An emitter that only plans sends probes, which are fetches with a limit of one byte. The broker responds with the end
// of each partition, and with one record batch from one of them. This sample shows the size of the records and their
// leader epoch.

const (
	// strideBytes is how many bytes of a backlog are estimated from one sample. The outline extends up to two strides
	// beyond the planned position.
	strideBytes = 64 << 20
	// While the outline has unplanned offsets, probes are at least probePause apart and fetch at most probeRate bytes a
	// second. They do not stop altogether, so that the next batch includes the latest records.
	probePause, probeRate = 4 * time.Millisecond, 16 << 20
)

// stretch is a range of offsets in an outline. It starts where the previous stretch ends.
type stretch struct {
	end       int64
	epoch     int32 // the leader epoch of all its records, or NoEpoch
	size      int64 // estimated bytes per offset; 0 if it has no records
	timestamp int64 // of its first record; 0 if not known
}

// outline replaces the segments of a buffer in an emitter that only plans. Its stretches end at buffer.next.
type outline struct {
	start     int64
	stretches []stretch
	size      int64 // bytes per record in the last sample; 0 before the first
}

// outlined returns the estimated bytes that are known and not planned.
func (b *buffer) outlined() (bytes int64) {
	at := b.planned
	for _, s := range b.outline.stretches {
		if s.end > at {
			bytes, at = bytes+(s.end-at)*s.size, s.end
		}
	}
	return bytes
}

func (b *buffer) extend(s stretch) {
	all := b.outline.stretches
	if n := len(all); n > 0 && b.planned < b.next && all[n-1].epoch == s.epoch && all[n-1].size == s.size &&
		(s.end-b.next)*s.size < strideBytes/2 {
		all[n-1].end = s.end
	} else {
		b.outline.stretches = append(all, s)
	}
	b.next = s.end
}

// release drops the stretches that end at or below offset.
func (o *outline) release(offset int64) {
	n := 0
	for ; n < len(o.stretches) && o.stretches[n].end <= offset; n++ {
		o.start = o.stretches[n].end
	}
	o.stretches = slices.Delete(o.stretches, 0, n)
}

// oldest estimates the timestamp of the record at an offset. It is 0 if there is none.
func (o *outline) oldest(offset int64) int64 {
	for _, s := range o.stretches {
		if s.end > offset && s.timestamp != 0 {
			return s.timestamp
		}
	}
	return 0
}

// planOutline is like buffer.plan, but uses the estimates of the outline. The caller holds p.mu.
func (p *partition) planOutline(from int64, limit emitter.Limit) (end int64, epoch int32) {
	b := &p.buf
	// Also rewind if from is before the log's start, so that the next probe reports the loss before a batch is planned.
	if from < b.outline.start || from > b.next || from < min(p.logStart, b.next) {
		p.rewind(from, batch.NoEpoch)
	}
	end, epoch = from, batch.NoEpoch
	records, bytes := bound(limit.Records), bound(limit.Bytes)
	for _, s := range b.outline.stretches {
		n := s.end - end
		if n <= 0 {
			continue
		}
		if s.size > 0 {
			n = min(n, records, bytes/s.size)
			if n <= 0 && records == bound(limit.Records) {
				n = 1
			}
			records, bytes = records-n, bytes-n*s.size
		}
		if n > 0 {
			end, epoch = end+n, s.epoch
		}
		if end < s.end {
			break
		}
	}
	b.planned = end
	return end, epoch
}

func bound(limit int64) int64 {
	if limit <= 0 {
		return math.MaxInt64
	}
	return limit
}

// sample parses the first record batch of a probe's response. A batch of an aborted transaction is a valid sample.
func (f *fetcher) sample(w want, rp *kmsg.FetchResponseTopicPartition) (*segment, error) {
	in := newFetched(rp, f.e.cfg.Isolation)
	in.aborted = nil
	got, err := in.parse(w.next, f.e.dec, func(so *parsed) bool { return len(so.segments) > 0 })
	if len(got.segments) == 0 {
		return nil, err
	}
	return &got.segments[0], nil
}

// reach returns the offset up to which all records after a sample have one leader epoch, and that epoch.
func (f *fetcher) reach(w want, s *segment) (end int64, epoch int32) {
	switch {
	case s.epoch == batch.NoEpoch || w.epoch == batch.NoEpoch:
		return math.MaxInt64, batch.NoEpoch
	case s.epoch == w.epoch:
		return math.MaxInt64, s.epoch
	}
	ends, err := f.e.epochEnds(f.e.ctx, f.broker, []query{{id: w.p.id, epoch: w.epoch, ts: int64(s.epoch)}})
	switch {
	case err != nil || ends[0].err != nil:
		return s.end, s.epoch // the next probe asks again
	case ends[0].epoch < s.epoch:
		return math.MaxInt64, batch.NoEpoch
	default:
		return ends[0].offset, s.epoch
	}
}

// probed extends a partition's outline by a probe's response, and reports whether it has grown. The caller holds p.mu,
// which is released meanwhile.
func (f *fetcher) probed(w want, rp *kmsg.FetchResponseTopicPartition) (bool, error) {
	p, b := w.p, &w.p.buf
	f.probeAt = f.probeAt.Add(time.Duration(len(rp.RecordBatches)) * time.Second / probeRate)
	next := stretch{end: p.hw, epoch: p.epoch, size: b.outline.size}
	if f.e.cfg.Isolation == ReadCommitted {
		next.end = p.lso
	}
	if len(rp.RecordBatches) == 0 {
		// The response has no sample for this partition. A short extension within the current leader epoch can use the
		// previous estimate.
		if next.end <= b.next || p.epoch != w.epoch || next.size == 0 || next.end-b.next > strideBytes/next.size {
			return false, nil
		}
		b.extend(next)
		return true, nil
	}
	p.mu.Unlock()
	s, err := f.sample(w, rp)
	if s != nil {
		var end int64
		end, next.epoch = f.reach(w, s)
		next.end = min(next.end, end)
	}
	p.mu.Lock()
	if !w.current() {
		return false, nil
	}
	if s == nil {
		return false, err
	}
	if s.base > b.next { // compaction has removed the offsets before the sample
		b.extend(stretch{end: s.base, epoch: next.epoch})
	}
	if s.data != nil {
		next.size, next.timestamp = int64(len(s.data))/int64(s.count), s.time(0)
	}
	b.outline.size = next.size
	if next.size > 0 {
		next.end = min(next.end, s.end+strideBytes/next.size)
	}
	if next.size == 0 || next.end < s.end {
		next.end = s.end
	}
	b.extend(next)
	p.epoch, p.served = next.epoch, f.e.served.Add(1)
	return true, nil
}

// probeIn returns how long the next probe must wait.
func (f *fetcher) probeIn(s survey) time.Duration {
	if !slices.ContainsFunc(s.wants, func(w want) bool { return w.unplanned }) ||
		slices.ContainsFunc(s.wants, func(w want) bool { return w.starved }) {
		return 0
	}
	return f.probeAt.Sub(f.e.now())
}

package kafkajournal

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// settleLimit bounds the wait for an open transaction. The brokers abort that of a crashed leader before then.
	settleLimit = transactionTimeout + 30*time.Second
	maxCursors  = 256
)

// reader finds the journal's last head and reads units. It remembers where it has been, so that the cost of following
// the journal depends only on what is new.
type reader struct {
	topic *topic

	mu       sync.Mutex // guards the fields below; a leaf
	last     tip
	searched int64    // there is no head from last.after up to this offset
	cursors  []cursor // of recent heads, in order
}

// cursor maps an offset of the journal (txstate.Mark) to a position in the topic. All writes after that offset are
// stored at or after the position.
type cursor struct {
	offset int64
	position
}

// note caches a committed head. The caller guarantees that there is no later head below the offset searched.
func (r *reader) note(t tip, searched int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if searched <= r.searched {
		return
	}
	r.last, r.searched = t, searched
	if n := len(r.cursors); n > 0 && r.cursors[n-1].offset == t.End.Offset {
		r.cursors = r.cursors[:n-1]
	} else if n == maxCursors {
		r.cursors = slices.Delete(r.cursors, 0, n/2)
	}
	r.cursors = append(r.cursors, cursor{t.End.Offset, t.next()})
}

func (r *reader) cached() (last tip, searched int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last, r.searched
}

// writesAfter returns where to start reading for the writes after a mark's offset.
func (r *reader) writesAfter(h *head, offset int64) position {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range slices.Backward(r.cursors) {
		if c.offset <= offset && c.At > h.Image.Writes.At {
			return c.position
		}
	}
	return h.Image.Writes
}

// stable returns the last head below the last stable offset. A commit that was just acknowledged may be missing.
func (r *reader) stable(ctx context.Context) (tip, error) { return r.find(ctx, false) }

// latest returns a head that includes every commit acknowledged before the call. The brokers acknowledge a commit
// before they write its marker, so latest waits for the transaction that is open, if any.
func (r *reader) latest(ctx context.Context) (tip, error) { return r.find(ctx, true) }

func (r *reader) find(ctx context.Context, settle bool) (tip, error) {
	for {
		// The range that is searched can be trimmed meanwhile, but only after a newer head was written.
		if last, err := r.findOnce(ctx, settle); !errors.Is(err, kerr.OffsetOutOfRange) || delay.Sleep(ctx, retryPause) != nil {
			return last, err
		}
	}
}

func (r *reader) findOnce(ctx context.Context, settle bool) (tip, error) {
	t := r.topic
	last, searched := r.cached()
	if p, err := t.locate(ctx); err != nil || !p.exists {
		return tip{}, err
	}
	// Read the log start before the head. In the other order, a trim in between would look like a loss of records that
	// the head needs.
	start, err := t.offset(ctx, logStart)
	if err != nil {
		return tip{}, err
	}
	end, err := t.end(ctx, searched)
	if err != nil {
		return tip{}, err
	}
	if end > searched {
		if !settle {
			end = 0
		}
		if end, err = r.awaitStable(ctx, end); err != nil {
			return tip{}, err
		}
		found, err := r.search(ctx, max(start, searched), end)
		switch {
		case err != nil:
			return tip{}, err
		case found.Seq > last.Seq:
			last = found
		case found.Seq != 0:
			return tip{}, t.corrupt("unit %d follows unit %d: the topic was truncated", found.Seq, last.Seq)
		}
	}
	if start > last.needed() {
		return tip{}, t.corrupt("the records below offset %d were deleted, but the journal needs them", start)
	}
	r.note(last, end)
	return last, nil
}

// awaitStable returns the last stable offset once it has reached an offset.
func (r *reader) awaitStable(ctx context.Context, offset int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	pauses := delay.Doubling(time.Millisecond, 4*retryPause)
	for {
		stable, err := r.topic.offset(ctx, lastStable)
		if err != nil || stable >= offset {
			return stable, err
		}
		if delay.Sleep(ctx, pauses.NextBackOff()) != nil {
			return 0, r.topic.unavailable("the transaction at offset %d is still open: %w", stable, ctx.Err())
		}
	}
}

// search returns the last head in a range of offsets, or the zero tip. It reads backwards in growing steps.
func (r *reader) search(ctx context.Context, from, to int64) (found tip, err error) {
	for step := int64(2); to > from && found.Seq == 0; to, step = to-step, 2*step { // 2: a head and its marker
		for rec, err := range r.records(ctx, max(from, to-step), to) {
			if err == nil && string(rec.Key) == keyHead {
				found, err = r.decode(rec)
			}
			if err != nil {
				return tip{}, err
			}
		}
	}
	return found, nil
}

func (r *reader) decode(rec *kgo.Record) (tip, error) {
	t := tip{after: rec.Offset + 1}
	err := json.Unmarshal(rec.Value, &t.head)
	if t.Version > formatVersion {
		return tip{}, misconfigured("use the newer build that wrote it",
			"topic %s has format version %d, and this build knows up to %d", r.topic.name, t.Version, formatVersion)
	}
	if err != nil || t.Version < 1 || t.Seq == 0 {
		return tip{}, r.topic.corrupt("the head at offset %d is malformed", rec.Offset)
	}
	return t, nil
}

// records yields the committed records with from <= offset < to. to must not exceed the last stable offset.
func (r *reader) records(ctx context.Context, from, to int64) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		for records, err := range r.fetches(ctx, from, to) {
			if err != nil {
				yield(nil, err)
				return
			}
			for _, rec := range records {
				if rec.Offset >= to {
					return
				}
				switch string(rec.Key) {
				case keyWrite, keyImage, keyHead, keyBarrier:
				default:
					yield(nil, r.topic.corrupt("another program wrote the record at offset %d", rec.Offset))
					return
				}
				if !yield(rec, nil) {
					return
				}
			}
		}
	}
}

// fetches yields the responses that cover a range of offsets. It fetches the next one while the caller is busy.
func (r *reader) fetches(ctx context.Context, from, to int64) iter.Seq2[[]*kgo.Record, error] {
	return func(yield func([]*kgo.Record, error) bool) {
		var (
			records []*kgo.Record
			err     error
			ahead   sync.WaitGroup
		)
		ctx, cancel := context.WithCancel(ctx)
		defer ahead.Wait()
		defer cancel()
		at := from
		fetch := func() { records, at, err = r.topic.fetch(ctx, at) }
		if at < to {
			fetch()
		}
		for err == nil && at < to {
			current := records
			ahead.Go(fetch)
			if !yield(current, nil) {
				return
			}
			ahead.Wait()
		}
		yield(records, err)
	}
}

// view is the journal as of one head.
type view struct {
	r   *reader
	ctx context.Context
	tip tip
}

func (v *view) Head() txstate.JournalHead { return v.tip.journalHead() }

func (v *view) Image() iter.Seq2[[]byte, error] {
	im := v.tip.Image
	return v.scan(im.From, im.To, keyImage, func(h *head) bool { return h.Unit.Image == im.From.Seq })
}

func (v *view) Writes(after int64) iter.Seq2[[]byte, error] {
	to := v.tip.after
	if v.Head().Empty() {
		to = 0
	}
	return v.scan(v.r.writesAfter(&v.tip.head, after), to, keyWrite, func(h *head) bool { return h.End.Offset > after })
}

// scan reads the units between from and the Kafka offset to, which must directly follow a head. It yields the record of
// each unit that has the given key and whose head want accepts.
func (v *view) scan(from position, to int64, key string, want func(*head) bool) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		var record []byte
		at := from
		for rec, err := range v.r.records(v.ctx, from.At, to) {
			if err != nil {
				yield(nil, v.explain(err))
				return
			}
			if string(rec.Key) == key {
				record = append(record, rec.Value...)
			}
			if string(rec.Key) != keyHead {
				continue
			}
			t, err := v.r.decode(rec)
			if err == nil && (t.Seq != at.Seq || t.Unit.Key == key && t.Unit.Bytes != len(record)) {
				err = v.gap(at)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if t.Unit.Key == key && want(&t.head) && !yield(record, nil) {
				return
			}
			at, record = t.next(), record[:0]
		}
		if at.At < to {
			yield(nil, v.gap(at))
		}
	}
}

func (v *view) gap(at position) error {
	return v.r.topic.corrupt("unit %d, expected at offset %d, is missing or incomplete", at.Seq, at.At)
}

// explain distinguishes a reader that was overtaken by trimming from a journal that has lost records.
func (v *view) explain(err error) error {
	if !errors.Is(err, kerr.OffsetOutOfRange) {
		return err
	}
	if _, err := v.r.latest(v.ctx); err != nil {
		return err
	}
	return v.r.topic.unavailable("a new image replaced the records that were being read")
}

package icebergsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/delay"
)

const defaultBuffer = 32 << 20

// tableEmitter plans and reads the ranges of a table. Its background work is in follow.go.
type tableEmitter struct {
	partition batch.Partition
	table     *lakeTable
	log       hclog.Logger
	budget    int64 // for the blocks that are read and not planned
	recorded  []batch.Range

	ready chan struct{} // for the engine
	wake  chan struct{} // for readAhead

	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup

	// refreshing is held while the table is examined for new snapshots. It is locked before mu.
	refreshing chan struct{}

	// rereading guards rereader, which reads the ranges that are not in memory.
	rereading sync.Mutex
	rereader  cursor

	mu           sync.Mutex // guards the fields below; a leaf
	isAdmitted   bool
	isStarted    bool
	spans        []span   // from the one with the committed position on
	blocks       []*block // consecutive; the last one ends at next
	acked        int64
	planned      int64
	next         int64 // the first offset that has not been read
	readErr      error // of the last attempt to read at next
	refreshErr   error // of the last refresh; a permanent one stays, and is reported after the last span
	hasRefreshed bool  // a refresh has succeeded in this run
	filling      delay.Linger
}

var (
	_ emitter.Resuming = (*tableEmitter)(nil)
	_ emitter.Filling  = (*tableEmitter)(nil)
)

func newEmitter(id string, t *lakeTable, env emitter.Env) *tableEmitter {
	e := &tableEmitter{
		partition: batch.Partition{Source: id, Topic: t.cfg.Table}, table: t,
		log: env.Logger, budget: cmp.Or(env.Buffer, defaultBuffer),
		ready: make(chan struct{}, 1), wake: make(chan struct{}, 1), refreshing: make(chan struct{}, 1),
	}
	e.rereader = cursor{table: t, keepBytes: e.budget}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (e *tableEmitter) ID() string                 { return e.partition.Source }
func (e *tableEmitter) Ready() <-chan struct{}     { return e.ready }
func (*tableEmitter) Discovered() []batch.Position { return nil }

func (e *tableEmitter) Recorded(ranges []batch.Range) { e.recorded = ranges }

func (e *tableEmitter) Open(ctx context.Context, saved []batch.Position, isNew bool) ([]batch.Position, error) {
	i := slices.IndexFunc(saved, func(at batch.Position) bool { return at.Partition == e.partition })
	if i < 0 {
		first, err := e.table.firstSpan(ctx)
		if err == nil && isNew { // a replay has no position either, and its columns may have been renamed since
			err = e.table.checkColumns(first)
		}
		if err != nil {
			return nil, err
		}
		e.spans = []span{first}
		return []batch.Position{{Partition: e.partition, Identity: first.identity(), LeaderEpoch: batch.NoEpoch}}, nil
	}
	identities := []string{saved[i].Identity}
	planned := saved[i].Next
	for _, r := range e.recorded {
		if r.Partition == e.partition {
			identities = append(identities, r.Identity)
			planned = r.End
		}
	}
	for _, identity := range slices.Compact(identities) {
		s, err := parseSpan(identity)
		if err != nil {
			return nil, err
		}
		e.spans = append(e.spans, s)
	}
	e.Admit(saved)
	e.planned = planned
	e.next = planned
	return nil, nil
}

func (e *tableEmitter) Admit(positions []batch.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, at := range positions {
		if at.Partition != e.partition || e.isAdmitted {
			continue
		}
		e.isAdmitted = true
		e.acked = at.Next
		e.planned = at.Next
		e.next = at.Next
		signal(e.ready)
	}
}

// start begins the background work. A replay never plans, and so needs none. The caller holds e.mu.
func (e *tableEmitter) start() {
	e.isStarted = true
	e.background.Go(e.readAhead)
	if !e.table.isFinite {
		e.background.Go(e.follow)
	}
}

func (e *tableEmitter) Partitions() []batch.Partition {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.isAdmitted {
		return nil
	}
	return []batch.Partition{e.partition}
}

// Plan returns a range within one span.
func (e *tableEmitter) Plan(p batch.Partition, from int64, limit emitter.Limit) (batch.Range, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p != e.partition || !e.isAdmitted {
		return batch.Range{}, false
	}
	if !e.isStarted {
		e.start()
	}
	defer signal(e.wake)
	e.planned = from
	held := e.blocksFrom(from)
	if len(held) == 0 {
		if from != e.next { // it is outside the blocks
			e.blocks = nil
			e.next = from
			e.readErr = nil
		}
		return batch.Range{}, false
	}
	e.planned = endWithin(held, from, limit)
	return batch.Range{Partition: p, Start: from, End: e.planned, Identity: held[0].span.identity(), LeaderEpoch: batch.NoEpoch}, true
}

// blocksFrom returns the blocks from the one that has an offset, or nil. The caller holds e.mu.
func (e *tableEmitter) blocksFrom(offset int64) []*block {
	i := slices.IndexFunc(e.blocks, func(b *block) bool { return offset < b.end })
	if i < 0 || offset < e.blocks[i].start {
		return nil
	}
	return e.blocks[i:]
}

// endWithin returns the end of the longest range from an offset that stays in its span and within a limit.
func endWithin(blocks []*block, from int64, limit emitter.Limit) (end int64) {
	var records, bytes int64
	for _, b := range blocks {
		if b.span != blocks[0].span {
			break
		}
		for i := b.indexOf(from); i < len(b.ends); i++ {
			records++
			bytes += int64(len(b.value(i)))
			isFull := limit.Records > 0 && records > limit.Records || limit.Bytes > 0 && bytes > limit.Bytes
			if isFull && records > 1 {
				return b.start + int64(i)
			}
		}
		end = b.end
	}
	return end
}

// ahead returns the bytes and the number of the records that are read and not planned. The caller holds e.mu.
func (e *tableEmitter) ahead() (bytes, records int64) {
	for _, b := range e.blocksFrom(e.planned) {
		bytes += b.bytes()
		records += int64(len(b.ends))
	}
	return bytes, records
}

func (e *tableEmitter) Filling(limit emitter.Limit) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	bytes, records := e.ahead()
	s, isUnread := e.spanAt(e.planned)
	isShort := isUnread && e.next < s.End && e.readErr == nil && bytes < min(limit.Bytes, e.budget) && records < limit.Records
	return e.filling.Waits(isShort, time.Now(), func() { signal(e.ready) })
}

// spanAt returns the span that has an offset. The caller holds e.mu.
func (e *tableEmitter) spanAt(offset int64) (span, bool) {
	i := slices.IndexFunc(e.spans, func(s span) bool { return offset < s.End })
	if i < 0 {
		return span{}, false
	}
	return e.spans[i], true
}

func (e *tableEmitter) Read(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	s, err := parseSpan(r.Identity)
	if err != nil {
		return err
	}
	e.mu.Lock()
	held := slices.Clone(e.blocksFrom(r.Start))
	e.mu.Unlock()
	if len(held) == 0 || held[0].span != s || held[len(held)-1].end < r.End {
		return e.reread(ctx, s, r, yield)
	}
	e.releaseRereader()
	chunk := batch.Chunk{Records: make([]batch.Record, 0, min(r.End-r.Start, blockRows))}
	for _, b := range held {
		if err := b.yield(ctx, r, &chunk, yield); err != nil {
			return err
		}
	}
	return nil
}

// reread reads a range from the table's files.
func (e *tableEmitter) reread(ctx context.Context, s span, r batch.Range, yield func(*batch.Chunk) error) error {
	e.rereading.Lock()
	defer e.rereading.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.ctx, cancel)()
	var chunk batch.Chunk
	for offset := r.Start; offset < r.End; {
		b, err := e.rereader.blockAt(ctx, s, offset)
		if err != nil {
			return e.located(err, offset)
		}
		if err := b.yield(ctx, r, &chunk, yield); err != nil {
			return err
		}
		offset = b.end
	}
	return nil
}

// releaseRereader frees its files and blocks unless it is in use. A run needs it only for the batches of its recovery.
func (e *tableEmitter) releaseRereader() {
	if e.rereading.TryLock() {
		defer e.rereading.Unlock()
		e.rereader.close()
	}
}

func (e *tableEmitter) Ack(_ batch.Txid, ranges []batch.Range) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range ranges {
		if r.Partition == e.partition {
			e.acked = max(e.acked, r.End)
		}
	}
	e.blocks = slices.DeleteFunc(e.blocks, func(b *block) bool { return b.end <= e.acked })
	for len(e.spans) > 1 && e.spans[0].End < e.acked {
		e.spans = e.spans[1:]
	}
	if e.failure() != nil {
		signal(e.ready)
	}
}

// end returns the offset after the known spans. A snapshot that cannot be followed counts as one more, so that a run fails
// with its error instead of appearing to have caught up. The caller holds e.mu.
func (e *tableEmitter) end() int64 {
	end := e.spans[len(e.spans)-1].End
	if isPermanent(e.refreshErr) {
		return end + 1
	}
	return end
}

func (e *tableEmitter) Status() []emitter.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.isAdmitted {
		return nil
	}
	st := emitter.Status{Partition: e.partition, End: e.end(), LogEnd: e.end(), IsUnsorted: true}
	st.Err = cmp.Or(e.readErr, e.refreshErr)
	st.AtEnd = e.planned >= st.End && st.Err == nil && (e.hasRefreshed || e.table.isFinite)
	st.Dormant = e.table.isFinite && e.acked >= st.End
	if s, ok := e.spanAt(e.planned - 1); ok {
		st.FoundEnd = s.End
	}
	return []emitter.Status{st}
}

func (e *tableEmitter) Ends(ctx context.Context) (map[batch.Partition]int64, error) {
	if !e.table.isFinite {
		if err := e.refresh(ctx); err != nil && !isPermanent(err) {
			return nil, err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return map[batch.Partition]int64{e.partition: e.end()}, nil
}

func (e *tableEmitter) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failure()
}

// failure returns a permanent error once all records before it have committed. The caller holds e.mu.
func (e *tableEmitter) failure() error {
	switch {
	case isPermanent(e.readErr) && e.acked >= e.next:
		return e.readErr
	case isPermanent(e.refreshErr) && e.acked >= e.spans[len(e.spans)-1].End:
		return e.refreshErr
	}
	return nil
}

func (e *tableEmitter) Close(ctx context.Context) error {
	e.cancel()
	closed := make(chan error, 1)
	go func() {
		e.background.Wait()
		e.rereading.Lock()
		defer e.rereading.Unlock()
		e.rereader.close()
		closed <- e.table.close()
	}()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("source %s: closing: %w", e.ID(), context.Cause(ctx))
	}
}

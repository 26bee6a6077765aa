package inbox

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// PostsConfig configures Posts.
type PostsConfig struct {
	Source *plan.Source
	// Saved has the positions of all sources.
	Saved []txstate.SavedPosition
	// DB returns the store, which may be reopened at any time. Wake asks for that, and must not block.
	DB   func() *pebblestate.DB
	Wake func()
	// Buffer limits the bytes of the waiting records that are also kept in memory. Zero means 32 MiB.
	Buffer int64
	Now    func() time.Time
}

// Posts is the emitter of a source to which clients post records. A request is acknowledged once the store has it, and
// batches read it afterwards. posts_accept.go has the side of the requests.
type Posts struct {
	postsReader
	cfg       PostsConfig
	partition batch.Partition // set by Open
	ready     chan struct{}

	checkers sync.Pool // of plan.RecordChecker
	queue    chan *post
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	writer   sync.WaitGroup

	mu          sync.Mutex // guards the fields below; a leaf
	isAdmitted  bool
	waiting     []waitingSegment // those that committed batches have not read to their ends
	nextSegment uint64
	end         int64 // the offset after the last acknowledged record
	planned     int64
	backlog     int64 // the sizes of waiting
	buffered    int64 // the bytes of their data
	failure     error // a permanent one, of the store
}

// waitingSegment describes a durable segment.
type waitingSegment struct {
	number     uint64
	start, end int64
	size       int64
	written    time.Time // zero if an earlier run has written it
	data       []byte    // nil unless it is also kept in memory
}

// minSegmentSize is the least that a segment counts toward the backlog, which so bounds the memory of Posts.waiting.
const minSegmentSize = 1 << 10

// NewPosts does no I/O.
func NewPosts(cfg PostsConfig) *Posts {
	if cfg.Buffer == 0 {
		cfg.Buffer = defaultBuffer
	}
	p := &Posts{cfg: cfg, ready: make(chan struct{}, 1), queue: make(chan *post)}
	store := func() (*pebblestate.Snapshot, error) { return cfg.DB().Snapshot() }
	p.postsReader = postsReader{source: cfg.Source.ID, store: store, inMemory: p.bufferedSegment}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Open finds the source's log, and the records in it that wait for a batch.
func (p *Posts) Open(ctx context.Context, saved []batch.Position, _ bool) ([]batch.Position, error) {
	snap, err := p.store()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	notes, err := readAllNotes(ctx, snap)
	if err != nil {
		return nil, err
	}
	at := batch.Position{Partition: batch.Partition{Source: p.source, Topic: p.unusedTopic()}, LeaderEpoch: batch.NoEpoch}
	own := slices.IndexFunc(saved, func(at batch.Position) bool { return notes[postsLog(at.Topic)].IsPosts })
	if own >= 0 {
		at = saved[own]
	}
	p.partition = at.Partition
	if err := p.loadWaiting(ctx, snap, at.Next); err != nil {
		return nil, err
	}
	if own >= 0 {
		p.Admit(saved)
		return nil, nil
	}
	at.Next = p.end
	if len(p.waiting) > 0 { // they were posted before the source was removed
		at.Next = p.waiting[0].start
	}
	return []batch.Position{at}, pebblestate.WriteInput(ctx, p.cfg.DB(), pebblestate.Input{Log: p.log(), Note: postsNote})
}

// unusedTopic returns the source's name, with a number if a partition has that topic, as that of a renamed source does.
func (p *Posts) unusedTopic() string {
	topic := p.source
	hasTopic := func(at txstate.SavedPosition) bool { return at.Topic == topic }
	for n := 2; slices.ContainsFunc(p.cfg.Saved, hasTopic); n++ {
		topic = p.source + "." + strconv.Itoa(n)
	}
	return topic
}

func (p *Posts) log() string { return postsLog(p.partition.Topic) }

// loadWaiting finds the segments with records from a committed offset on.
func (p *Posts) loadWaiting(ctx context.Context, snap *pebblestate.Snapshot, committed int64) error {
	read, err := pebblestate.InputRead(ctx, snap, p.log())
	if err != nil {
		return err
	}
	p.end = committed
	p.nextSegment, err = scanPosts(ctx, snap, p.log(), func(number uint64, s *postedSegment) {
		p.end = max(p.end, s.end)
		if number >= read && s.end > committed {
			p.add(waitingSegment{number: number, start: s.start, end: s.end, size: int64(len(s.records))})
		}
	})
	return err
}

// add appends a segment to p.waiting. The caller holds p.mu, unless the emitter is being opened.
func (p *Posts) add(s waitingSegment) {
	s.size = max(s.size, minSegmentSize)
	if p.buffered+int64(cap(s.data)) > p.cfg.Buffer {
		s.data = nil
	}
	p.waiting = append(p.waiting, s)
	p.backlog += s.size
	p.buffered += int64(cap(s.data))
}

// Admit begins to take requests.
func (p *Posts) Admit(positions []batch.Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range positions {
		if at.Partition == p.partition && !p.isAdmitted {
			p.isAdmitted = true
			p.planned = at.Next
			p.writer.Go(p.writeAll)
		}
	}
}

// Ready implements emitter.Emitter.
func (p *Posts) Ready() <-chan struct{} { return p.ready }

// Partitions implements emitter.Emitter.
func (p *Posts) Partitions() []batch.Partition {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isAdmitted {
		return nil
	}
	return []batch.Partition{p.partition}
}

// waitingFrom returns the waiting segments that have records from an offset on. The caller holds p.mu.
func (p *Posts) waitingFrom(offset int64) []waitingSegment {
	return p.waiting[sort.Search(len(p.waiting), func(i int) bool { return offset < p.waiting[i].end }):]
}

// Plan returns whole segments, and so whole requests, unless the first one alone exceeds the limit of records.
func (p *Posts) Plan(part batch.Partition, from int64, limit emitter.Limit) (batch.Range, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if part != p.partition {
		return batch.Range{}, false
	}
	p.planned = from
	unread := p.waitingFrom(from)
	if len(unread) == 0 {
		return batch.Range{}, false
	}
	last := unread[0]
	bytes := last.size
	for _, s := range unread[1:] {
		bytes += s.size
		if limit.Records > 0 && s.end-from > limit.Records || limit.Bytes > 0 && bytes > limit.Bytes {
			break
		}
		last = s
	}
	p.planned = last.end
	if limit.Records > 0 {
		p.planned = min(last.end, from+limit.Records)
	}
	identity := identityOf(unread[0].number, last.number)
	return batch.Range{Partition: part, Start: from, End: p.planned, Identity: identity, LeaderEpoch: batch.NoEpoch}, true
}

func (p *Posts) bufferedSegment(topic string, number uint64) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if topic != p.partition.Topic || len(p.waiting) == 0 || number < p.waiting[0].number || number >= p.nextSegment {
		return nil
	}
	return p.waiting[number-p.waiting[0].number].data
}

// InputOf returns what the store must write with a batch that has the given ranges, so that it can trim the log. ok is
// false if that is nothing.
func (p *Posts) InputOf(ranges []batch.Range) (_ pebblestate.Input, ok bool) {
	i := slices.IndexFunc(ranges, func(r batch.Range) bool { return r.Partition == p.partition })
	if i < 0 {
		return pebblestate.Input{}, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return pebblestate.Input{Log: p.log(), Read: p.nextSegment - uint64(len(p.waitingFrom(ranges[i].End)))}, true
}

// Ack implements emitter.Emitter.
func (p *Posts) Ack(_ batch.Txid, ranges []batch.Range) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range ranges {
		for r.Partition == p.partition && len(p.waiting) > 0 && p.waiting[0].end <= r.End {
			p.backlog -= p.waiting[0].size
			p.buffered -= int64(cap(p.waiting[0].data))
			p.waiting[0].data = nil
			p.waiting = p.waiting[1:]
		}
	}
}

// Status implements emitter.Emitter.
func (p *Posts) Status() []emitter.Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isAdmitted {
		return nil
	}
	s := emitter.Status{Partition: p.partition, End: p.end, LogEnd: p.end, Err: p.failure}
	s.AtEnd = p.planned >= p.end && p.failure == nil
	if unread := p.waitingFrom(p.planned); len(unread) > 0 && !unread[0].written.IsZero() {
		s.Oldest = unread[0].written.UnixMilli()
	}
	return []emitter.Status{s}
}

// Ends covers all records that have been acknowledged.
func (p *Posts) Ends(context.Context) (map[batch.Partition]int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return map[batch.Partition]int64{p.partition: p.end}, nil
}

// Err implements emitter.Emitter.
func (p *Posts) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failure
}

// Close refuses further requests, and waits for the write in progress.
func (p *Posts) Close(ctx context.Context) error {
	p.cancel()
	stopped := make(chan struct{})
	go func() {
		p.writer.Wait()
		close(stopped)
	}()
	select {
	case <-stopped:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("source %s: closing: %w", p.source, context.Cause(ctx))
	}
}

package kafka

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// Emitter reads the partitions of the topics of one source. It implements emitter.Emitter.
type Emitter struct {
	filling delay.Linger // only the planning goroutine uses it

	id      string
	role    role
	cfg     Config
	pattern *regexp.Regexp
	own     ownTopics
	log     hclog.Logger
	now     func() time.Time // for status and backoff; no result depends on it
	dec     kgo.Decompressor

	pacer     emitter.Pacer // may be nil
	eventTime bool          // emitter.Env.EventTime; see added.go
	// orderMatters is emitter.Env.OrderMatters, unless the engine aligns the partitions or any order will do; see merge.go.
	orderMatters bool
	merger       merger
	// awaitsAdmission is set while an added partition must join before any range is planned. Writers hold mu.
	awaitsAdmission atomic.Bool

	opts   []kgo.Opt
	client *kgo.Client // metadata, offsets and prefetching; set by Open
	replay *replayer

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup
	ready  chan struct{}
	poke   chan struct{} // requests a metadata refresh

	buffered atomic.Int64 // the partitions' buf.total, added up
	reserve  reservation
	failure  atomic.Pointer[batch.Error]
	served   atomic.Uint64 // counts how often a buffer has grown
	// leadersUntil is set when a replica fails. Until that time, fetches omit the rack, so that leaders serve them.
	leadersUntil atomic.Pointer[time.Time]

	mu         sync.RWMutex
	opened     bool
	closed     bool
	topics     map[string]*topic
	deleted    map[string]*deletedTopic // topics that the pattern has matched, and that no longer exist
	partitions map[batch.Partition]*partition
	sorted     []*partition      // all of them, in order
	order      []batch.Partition // admitted, in order
	discovered []batch.Position  // to be returned by Discovered
	fetchers   map[int32]*fetcher
	first      bool // the source has never been opened before
}

var _ emitter.Emitter = (*Emitter)(nil)

// New validates cfg and returns an unopened emitter. It contacts no broker and holds nothing that needs closing.
func New(id string, cfg Config, env emitter.Env) (*Emitter, error) {
	cfg.Brokers = slices.Clone(cfg.Brokers)
	cfg.Topics = slices.Clone(cfg.Topics)
	cfg.Opts = slices.Clone(cfg.Opts)
	ceiling := cmp.Or(cfg.MaxBuffer, math.MaxInt64)
	pattern, err := cfg.validate()
	if err != nil {
		return nil, err
	}
	if env.Buffer > 0 {
		cfg.MaxBuffer, ceiling = min(cfg.MaxBuffer, env.Buffer), min(ceiling, env.Buffer)
	}
	log := env.Logger
	if log == nil {
		log = hclog.NewNullLogger()
	}
	opts, err := cfg.ClientOptions(log)
	if err != nil {
		return nil, err
	}
	// This package has its own retry loops. The client retries only once, so that errors are reported promptly.
	opts = append([]kgo.Opt{kgo.RequestRetries(1)}, opts...)
	if err := kgo.ValidateOpts(opts...); err != nil {
		return nil, configError("kafka", "correct the client's options", "%w", err)
	}
	e := &Emitter{
		id: id, cfg: cfg, pattern: pattern, log: log, now: time.Now, dec: kgo.DefaultDecompressor(),
		pacer:      env.Pacer,
		eventTime:  env.EventTime,
		opts:       opts,
		ready:      make(chan struct{}, 1),
		poke:       make(chan struct{}, 1),
		topics:     map[string]*topic{},
		deleted:    map[string]*deletedTopic{},
		partitions: map[batch.Partition]*partition{},
		fetchers:   map[int32]*fetcher{},
	}
	e.orderMatters = env.OrderMatters && !env.Aligned && !cfg.OrderByArrival
	e.reserve.ceiling = ceiling
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.replay = newReplayer(e)
	return e, nil
}

// ID is the source's name in the pipeline.
func (e *Emitter) ID() string { return e.id }

// Ready receives a value when Plan, Discovered or Err may have a new result.
func (e *Emitter) Ready() <-chan struct{} { return e.ready }

func (e *Emitter) signal() {
	select {
	case e.ready <- struct{}{}:
	default:
	}
}

// Err returns an unrecoverable failure that was detected in the background, or nil.
func (e *Emitter) Err() error {
	if err := e.failure.Load(); err != nil {
		return err
	}
	return nil
}

// stop ends the reading of a partition with a permanent failure. The caller doesn't hold p.mu.
func (e *Emitter) stop(p *partition, err *batch.Error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e.halt(p, err)
}

// halt stops reading a partition after a permanent failure. Unlike stop, it requires the caller to hold p.mu.
func (e *Emitter) halt(p *partition, err *batch.Error) {
	p.failed = true
	p.fail(err, e.now())
	e.report(err)
}

// report keeps the first permanent failure for Err.
func (e *Emitter) report(err *batch.Error) {
	if e.failure.CompareAndSwap(nil, err) {
		e.log.Error("the source cannot continue", "topic", err.Partition.Topic, "partition", err.Partition.Number, "error", err)
	}
	e.signal()
}

// requestFailed handles the error of a request about a partition. The caller holds p.mu.
func (e *Emitter) requestFailed(p *partition, op string, err error) {
	if fatal := unretriable(op, err); fatal != nil {
		e.halt(p, fatal.At(p.id, batch.NoOffset))
		return
	}
	p.fail(transient(op, err), e.now())
}

// Partitions lists the admitted partitions in order.
func (e *Emitter) Partitions() []batch.Partition {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return slices.Clone(e.order)
}

// Discovered returns the starts of partitions that appeared since the last call.
func (e *Emitter) Discovered() []batch.Position {
	e.mu.Lock()
	defer e.mu.Unlock()
	d := e.discovered
	e.discovered = nil
	return d
}

// Admit enables planning for partitions, from the positions that Open or Discovered returned.
func (e *Emitter) Admit(starts []batch.Position) {
	if len(starts) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, pos := range starts {
		p := e.partitions[pos.Partition]
		if p == nil {
			continue // its topic was deleted since it was offered
		}
		p.mu.Lock()
		if p.state == offered {
			p.state = admitted
			p.rewind(pos.Next, pos.LeaderEpoch)
			e.order = append(e.order, p.id)
		}
		leader := p.leader
		p.mu.Unlock()
		e.wake(leader)
	}
	sorting.Sort(e.order, batch.Partition.Compare)
	if len(e.discovered) == 0 {
		e.awaitsAdmission.Store(false)
	}
}

// wake makes the fetcher of a broker look for work. The caller holds e.mu.
func (e *Emitter) wake(broker int32) { e.fetchers[broker].nudge() }

// wakeAll makes all fetchers look for work.
func (e *Emitter) wakeAll() {
	e.mu.RLock()
	defer e.mu.RUnlock()
	for _, f := range e.fetchers {
		f.nudge()
	}
}

// addPartition adds a partition. The caller holds e.mu.
func (e *Emitter) addPartition(p *partition) {
	e.partitions[p.id] = p
	i, _ := slices.BinarySearchFunc(e.sorted, p.id, func(q *partition, id batch.Partition) int { return q.id.Compare(id) })
	e.sorted = slices.Insert(e.sorted, i, p)
}

func (e *Emitter) partition(id batch.Partition) *partition {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.partitions[id]
}

// Plan returns the next range of a partition from what has been fetched.
func (e *Emitter) Plan(id batch.Partition, from int64, limit emitter.Limit) (batch.Range, bool) {
	p := e.partition(id)
	if p == nil {
		return batch.Range{}, false
	}
	p.mu.Lock()
	if p.state != admitted || p.failed || e.awaitsAdmission.Load() {
		p.mu.Unlock()
		return batch.Range{}, false
	}
	ahead, generation := p.buf.ahead, p.generation
	r := batch.Range{Partition: id, Start: from, Identity: p.topic.identity()}
	if e.role == planning {
		r.End, r.LeaderEpoch = p.planOutline(from, limit)
	} else {
		if !p.buf.seek(from) {
			e.buffered.Add(-p.buf.total)
			p.rewind(from, batch.NoEpoch)
		}
		r.End, r.LeaderEpoch = p.buf.plan(limit)
	}
	room := p.buf.ahead < ahead || p.generation != generation || e.role == planning && r.End > from
	leader, replica := p.leader, p.replica
	p.mu.Unlock()
	if room {
		e.mu.RLock()
		e.wake(leader)
		e.wake(replica)
		e.mu.RUnlock()
	}
	return r, r.End > from
}

// Ack notifies the emitter that a batch has committed, and frees the buffers of its ranges.
func (e *Emitter) Ack(_ batch.Txid, ranges []batch.Range) {
	for _, r := range ranges {
		p := e.partition(r.Partition)
		if p == nil {
			continue
		}
		p.mu.Lock()
		before := p.buf.total
		p.buf.release(r.End)
		freed := before - p.buf.total
		p.mu.Unlock()
		e.replay.forget(r.Partition, r.End)
		e.buffered.Add(-freed)
	}
	e.wakeAll() // the freed memory may be used by the partitions of any broker
}

// Status lists the admitted partitions in order.
func (e *Emitter) Status() []emitter.Status {
	e.mu.RLock()
	defer e.mu.RUnlock()
	now := e.now()
	out := make([]emitter.Status, len(e.order))
	for i, id := range e.order {
		p := e.partitions[id]
		p.mu.Lock()
		err := p.trouble(now)
		plannable := err == nil && p.throttled.cause == nil && !e.awaitsAdmission.Load()
		end := p.end(e.cfg.Isolation)
		out[i] = emitter.Status{
			Partition: id, End: end, LogEnd: max(p.hw, end), Start: p.logStart,
			AtEnd:  plannable && p.answered && p.buf.ahead == 0 && p.buf.planned == p.buf.next && p.buf.next >= p.hw,
			Oldest: p.buf.oldest(),
			Err:    err, Throttled: p.throttled.cause,
		}
		p.mu.Unlock()
	}
	return out
}

// Close stops all background work.
func (e *Emitter) Close(ctx context.Context) error {
	e.mu.Lock()
	e.closed = true
	client := e.client
	e.mu.Unlock()
	e.cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if client != nil {
			client.Close()
		}
		e.replay.close()
		e.wg.Wait()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return batch.NewError(batch.Transient, batch.CodeTimeout, "close", fmt.Errorf("source %s: requests to the brokers did not end: %w", e.id, context.Cause(ctx)), "")
	}
}

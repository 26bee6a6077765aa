package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

const (
	// maxWait is how long a broker may delay its response to a fetch while there are no records.
	maxWait = 500 * time.Millisecond
	// minWait is the initial wait for a fetch that omits some partitions, such as those with full buffers. They may
	// have room again at any moment, and cannot be added to a fetch in progress.
	minWait = 10 * time.Millisecond
	// maxResponse bounds one response over all its partitions.
	maxResponse = 32 << 20
)

// fetcher sends the requests for the partitions that one broker serves. It resolves and validates their positions, and
// fills their buffers. Each broker has its own fetcher, so a broker that hangs does not delay the others.
type fetcher struct {
	e       *Emitter
	broker  int32
	wakeup  chan struct{}
	wait    time.Duration // the next request's wait, while some partitions are left out
	session session
	probeAt time.Time // the earliest time of the next probe; see probeIn
	// handOver is set when partitions have returned from this replica to their leaders, whose fetchers must be woken.
	handOver bool
	warnedAt time.Time // when awaitQuota last logged a warning
}

// fetcherOf returns the fetcher of a broker, and starts it if there is none. The caller holds e.mu.
func (e *Emitter) fetcherOf(broker int32) *fetcher {
	f := e.fetchers[broker]
	if f == nil {
		f = &fetcher{e: e, broker: broker, wakeup: make(chan struct{}, 1), wait: minWait}
		e.fetchers[broker] = f
		e.wg.Add(1)
		go f.run()
	}
	return f
}

// nudge makes the fetcher look for work. f may be nil.
func (f *fetcher) nudge() {
	if f == nil {
		return
	}
	select {
	case f.wakeup <- struct{}{}:
	default:
	}
}

// want is a snapshot of a partition that has room for more records.
type want struct {
	p          *partition
	generation uint64
	next       int64
	epoch      int32
	maxBytes   int32
	ahead      int64
	served     uint64
	fetched    bool // it has records that are still compressed, and needs no fetch
	replica    bool // it is fetched from a replica, not from the leader
	// These are for an emitter that only plans. unplanned means that the outline has offsets that are not planned yet.
	// starved means that it has none, although the broker has more.
	unplanned, starved bool
}

// survey lists the work for one round of a fetcher.
type survey struct {
	settle  []*partition
	fills   []want
	wants   []want
	budget  budget
	all     bool          // wants has all partitions of this broker, and each has had a response
	retryIn time.Duration // when a failed partition may be retried; 0: none has failed
}

func (f *fetcher) run() {
	e := f.e
	defer e.wg.Done()
	for e.ctx.Err() == nil {
		s := f.survey()
		switch {
		case len(s.settle) > 0:
			starts, bad := e.settle(e.ctx, f.broker, s.settle)
			if e.ctx.Err() != nil {
				return
			}
			for _, p := range sortedParts(bad) {
				e.stop(p, bad[p])
			}
			if len(starts) > 0 {
				e.mu.Lock()
				e.discovered = append(e.discovered, starts...)
				e.mu.Unlock()
				e.signal()
			}
		case e.role == planning && f.probeIn(s) > 0:
			f.rest(max(f.probeIn(s), 1))
		case len(s.fills)+len(s.wants) > 0:
			f.fill(s)
			f.fetch(s)
			if f.handOver {
				f.handOver = false
				e.wakeAll()
			}
		default:
			f.rest(s.retryIn)
		}
	}
}

// rest waits until something may have changed.
func (f *fetcher) rest(retryIn time.Duration) {
	var retry <-chan time.Time
	if retryIn > 0 {
		timer := time.NewTimer(retryIn)
		defer timer.Stop()
		retry = timer.C
	}
	select {
	case <-f.e.ctx.Done():
	case <-f.wakeup:
	case <-retry:
	}
}

func (f *fetcher) survey() survey {
	e := f.e
	e.mu.RLock()
	defer e.mu.RUnlock()
	now := e.now()
	s := survey{all: true}
	var ready []want
	var ahead int64
	for _, p := range e.sorted {
		p.mu.Lock()
		ahead += p.buf.ahead
		late := p.retryAt.Sub(now)
		switch broker := p.broker(now); {
		case p.failed || p.state == offered:
		case broker != f.broker:
			if p.replica == f.broker { // the redirection has ended
				p.replica = noReplica
				e.fetchers[broker].nudge()
			}
		case late > 0:
			if s.retryIn == 0 || late < s.retryIn {
				s.retryIn = late
			}
			s.all = false
		case p.state == unresolved || p.verify:
			s.settle = append(s.settle, p)
		case e.role == planning && p.buf.outlined() > strideBytes:
			s.all = false
		default:
			ready = append(ready, want{
				p: p, generation: p.generation, next: p.buf.next, epoch: p.leaderEpoch,
				maxBytes: cmp.Or(p.fetchBytes, e.cfg.FetchMaxBytes), ahead: p.buf.ahead, served: p.served,
				fetched: !p.rest.empty(), replica: broker != p.leader,
				unplanned: p.buf.planned < p.buf.next, starved: p.buf.planned == p.buf.next && p.buf.next < p.lso,
			})
			s.all = s.all && p.answered // keep the wait short until the partition's end is known
		}
		p.mu.Unlock()
	}
	// Partitions with nothing to plan come first, then those that have waited longest.
	sorting.Sort(ready, func(a, b want) int {
		return cmp.Or(cmp.Compare(min(a.ahead, 1), min(b.ahead, 1)), cmp.Compare(a.served, b.served))
	})
	s.budget = e.newBudget(ahead)
	for _, w := range ready {
		switch {
		case s.budget.allowance(w.ahead) == 0:
		case w.fetched:
			s.fills = append(s.fills, w)
		default:
			s.wants = append(s.wants, w)
		}
	}
	s.all = s.all && len(s.wants) == len(ready)
	return s
}

// fill decompresses records that were fetched earlier.
func (f *fetcher) fill(s survey) {
	for _, w := range s.fills {
		w.p.mu.Lock()
		moved, err := s.budget.fill(w.p)
		f.e.parseFailed(w.p, err)
		w.p.mu.Unlock()
		if moved {
			f.wait = minWait
			f.e.signal()
		}
	}
}

// request returns the full fetch request for the partitions that want records.
func (f *fetcher) request(s survey, wait time.Duration) *kmsg.FetchRequest {
	e := f.e
	room := e.maxBuffer() - e.buffered.Load()
	req := fetchRequest(e.cfg.Isolation, wait, int32(min(max(room, int64(e.cfg.FetchMaxBytes)), maxResponse)))
	req.Rack = e.rack()
	topics := make(map[*topic]int)
	for _, w := range s.wants {
		i, ok := topics[w.p.topic]
		if !ok {
			i, topics[w.p.topic] = len(req.Topics), len(req.Topics)
			req.Topics = append(req.Topics, fetchTopic(w.p.topic))
		}
		if e.role == planning {
			w.maxBytes = 1
		} else if room <= 0 {
			w.maxBytes = min(w.maxBytes, scantBytes)
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, fetchPartition(w.p.id.Number, w.next, w.epoch, w.maxBytes))
	}
	return req
}

// fetch requests the next records of all partitions that want some, and applies the response.
func (f *fetcher) fetch(s survey) {
	if len(s.wants) == 0 {
		return
	}
	e := f.e
	wait := maxWait
	if !s.all {
		wait = f.wait
	}
	req := f.request(s, wait)
	names := make(map[topicID]string, len(req.Topics))
	for _, t := range req.Topics {
		names[t.TopicID] = t.Topic
	}
	wire := versioned(req) // before the session leaves topics out
	incremental := f.session.reduce(req)
	markAsked(s.wants, e.now())
	resp, err := e.send(e.ctx, e.client.Broker(int(f.broker)), wire, wait)
	var answers map[partitionKey]*kmsg.FetchResponseTopicPartition
	if err == nil {
		answers = answersIn(resp, names)
	}
	lists := e.needsAdded() && hasGrown(s.wants, answers)
	if lists {
		err = f.findAdded()
	}
	markAsked(s.wants, time.Time{})
	switch {
	case e.ctx.Err() != nil:
		return
	case incremental && endsSession(err):
		f.session = session{}
		return
	case errors.Is(err, errThrottled):
		f.session.advance(resp.SessionID)
		f.awaitQuota(s.wants, time.Duration(resp.ThrottleMillis)*time.Millisecond)
		return
	case err != nil:
		f.session.reset()
		e.askMetadata()
		for _, w := range s.wants {
			w.p.mu.Lock()
			f.failed(w, err)
			w.p.mu.Unlock()
		}
		e.signal()
		return
	}
	f.session.advance(resp.SessionID)
	f.probeAt = e.now().Add(probePause)

	news := false
	for _, w := range s.wants {
		if rp := answers[partitionKey{w.p.id.Topic, w.p.id.Number}]; rp != nil {
			news = f.take(w, rp, s.budget) || news
		} else if incremental {
			news = f.unchanged(w) || news
		}
	}
	if news {
		f.wait = minWait
		e.signal()
		f.pace(s, lists)
	} else {
		f.wait = delay.Next(f.wait, minWait, maxWait)
	}
	if e.merger.isWaiting.Load() { // also an empty response can show that a partition has nothing to wait for
		e.signal()
	}
}

// pace follows a fetch that has brought news. It waits before the next one, unless there is a backlog. hasListed says
// that the fetch has called findAdded.
func (f *fetcher) pace(s survey, hasListed bool) {
	e := f.e
	if !s.all || f.handOver || slices.ContainsFunc(s.wants, f.hasWork) {
		if e.pacer != nil {
			e.pacer.Behind()
		}
		return
	}
	hasRested := e.pacer != nil && e.pacer.Rest(e.ctx)
	if hasListed && !hasRested {
		_ = delay.Sleep(e.ctx, f.listingPause()) // the caller checks the context
	}
}

// hasWork reports whether a partition has failed, or has more records than have been fetched.
func (f *fetcher) hasWork(w want) bool {
	w.p.mu.Lock()
	defer w.p.mu.Unlock()
	return w.p.err != nil || w.p.buf.next < w.p.end(f.e.cfg.Isolation)
}

// answersIn indexes the partitions of a response. names has the topics that it identifies by ID.
func answersIn(resp *kmsg.FetchResponse, names map[topicID]string) map[partitionKey]*kmsg.FetchResponseTopicPartition {
	answers := make(map[partitionKey]*kmsg.FetchResponseTopicPartition)
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			answers[partitionKey{cmp.Or(t.Topic, names[t.TopicID]), t.Partitions[i].Partition}] = &t.Partitions[i]
		}
	}
	return answers
}

// markAsked records when the fetch of the partitions was sent. The zero time means that no fetch is in progress.
func markAsked(wants []want, at time.Time) {
	for _, w := range wants {
		w.p.mu.Lock()
		w.p.askedAt = at
		w.p.mu.Unlock()
	}
}

// current reports whether the partition still wants what was requested. The caller holds p.mu.
func (w want) current() bool {
	p := w.p
	return p.generation == w.generation && p.buf.next == w.next && p.leaderEpoch == w.epoch && !p.failed
}

// failed handles the error of a partition's fetch. The caller holds p.mu.
func (f *fetcher) failed(w want, err error) {
	if w.replica {
		f.e.replicaFailed(w.p, err)
		f.handOver = true
		return
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		w.p.verify = true // settle finds the cause by comparing the position with the log
	}
	f.e.requestFailed(w.p, "read", fmt.Errorf("broker %d: %w", f.broker, err))
}

// unchanged handles a partition that an incremental response omits: it has no records, and its offsets are as last
// reported. It returns whether the engine may see something new.
func (f *fetcher) unchanged(w want) bool {
	p := w.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hw < 0 { // nothing was reported yet
		f.session.reset()
		return false
	}
	if !w.current() || p.answered && p.err == nil && p.throttled.cause == nil {
		return false
	}
	p.answered = true
	p.throttled = throttling{}
	p.clearError()
	return true
}

// take applies a fetch response to one partition. It returns whether the engine may see something new.
func (f *fetcher) take(w want, rp *kmsg.FetchResponseTopicPartition, b budget) bool {
	e, p := f.e, w.p
	err := kerr.ErrorForCode(rp.ErrorCode)
	redirected := err == nil && !w.replica && rp.PreferredReadReplica >= 0 && rp.PreferredReadReplica != f.broker
	if redirected {
		defer e.redirect(rp.PreferredReadReplica)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	news := !p.answered || p.throttled.cause != nil
	p.throttled = throttling{}
	if err == nil { // also if the records are discarded below, because a session reports each change only once
		lso := rp.LastStableOffset
		if lso < 0 { // the broker has no transactions
			lso = rp.HighWatermark
		}
		news = news || p.hw != rp.HighWatermark || p.lso != lso
		p.hw = rp.HighWatermark
		p.lso = lso
		p.logStart = rp.LogStartOffset
	}
	if !w.current() {
		return false
	}
	if err != nil {
		if movesLeader(err) {
			e.askMetadata()
		}
		f.failed(w, err)
		return true
	}
	if redirected {
		p.replica, p.replicaUntil = rp.PreferredReadReplica, e.now().Add(replicaLease)
	}
	p.answered = true
	var moved bool
	if e.role == planning {
		moved, err = f.probed(w, rp)
	} else {
		p.rest = newFetched(rp, e.cfg.Isolation)
		moved, err = b.fill(p)
		b.keep(p, len(rp.RecordBatches))
	}
	if err == nil && !p.failed {
		p.clearError()
	}
	e.parseFailed(p, err)
	return news || moved || err != nil
}

// parseFailed handles the error, if any, of parsing a partition's record batches. The caller holds p.mu.
func (e *Emitter) parseFailed(p *partition, err error) {
	switch {
	case err == nil:
	case errors.Is(err, errChecksum):
		p.fail(transient("read", err), e.now()) // the network may have corrupted it
	default:
		e.halt(p, badBatch(p.id, p.buf.next, err))
	}
}

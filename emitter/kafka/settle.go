package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
)

// unsettled is a snapshot of a partition whose start must be resolved or whose position must be validated, together
// with the leader's responses.
type unsettled struct {
	p           *partition
	state       state
	start       Start
	committed   int64
	next        int64
	epoch       int32
	leaderEpoch int32

	err                    error
	logStart, logEnd       int64 // the log's current start offset and high watermark
	end                    int64 // the end under the source's isolation
	atTime                 int64 // the first offset of the start's timestamp, -1 if none
	firstTimestamp         int64 // see partition
	isEmpty                bool
	epochEnd               epochEnd
	needsFirst             bool
	needsEnd, needsAtTime  bool
	needsEpoch, needsCheck bool
	replaced               bool // another leader has written the offset before next
}

// settle queries a leader to resolve the start offsets of new partitions, and to validate the positions of partitions
// that have verify set. It returns the new starts and the permanent failures. It records transient failures in the
// partitions.
func (e *Emitter) settle(ctx context.Context, leader int32, parts []*partition) ([]batch.Position, map[*partition]*batch.Error) {
	var us []*unsettled
	for _, p := range parts {
		p.mu.Lock()
		u := &unsettled{
			p: p, state: p.state, start: p.start, committed: p.committed,
			next: p.buf.next, epoch: p.epoch, leaderEpoch: p.leaderEpoch,
			needsFirst: e.orderMatters && !p.hasListedFirst,
		}
		verify := p.verify
		p.mu.Unlock()
		switch {
		case u.state == unresolved:
			kind := u.start.kind
			if kind == startCommitted && u.committed < 0 {
				kind = u.start.fallback
			}
			u.start.kind = kind
			u.needsEnd = kind == startLatest || kind == startTimestamp
			u.needsAtTime = kind == startTimestamp
			u.needsCheck = kind == startCommitted
		case u.state == admitted && verify:
			u.needsCheck = true
			u.needsEpoch = u.epoch != batch.NoEpoch
		default:
			continue
		}
		us = append(us, u)
	}
	if len(us) == 0 {
		return nil, nil
	}
	e.ask(ctx, leader, us)

	var starts []batch.Position
	bad := map[*partition]*batch.Error{}
	for _, u := range us {
		if u.err != nil {
			e.askMetadata()
			u.p.mu.Lock()
			e.requestFailed(u.p, "open", fmt.Errorf("broker %d: %w", leader, u.err))
			u.p.mu.Unlock()
			continue
		}
		if err := u.check(); err != nil {
			// The requests identify the topic by name, so the real cause may be that it was recreated.
			if changed := e.changed(ctx, u.p, u.next); changed != nil {
				err = changed
			}
			bad[u.p] = err
			continue
		}
		if pos, ok := u.apply(); ok {
			starts = append(starts, pos)
		}
	}
	return starts, bad
}

// ask queries the leader for the offsets and epochs that each element of us needs, and stores them there.
func (e *Emitter) ask(ctx context.Context, leader int32, us []*unsettled) {
	offsets := func(iso Isolation, ts func(*unsettled) int64, needs func(*unsettled) bool, into func(*unsettled, answer)) {
		var qs []query
		var asked []*unsettled
		for _, u := range us {
			if u.err == nil && needs(u) {
				qs = append(qs, query{id: u.p.id, epoch: u.leaderEpoch, ts: ts(u)})
				asked = append(asked, u)
			}
		}
		if len(qs) == 0 {
			return
		}
		as, err := e.listOffsets(ctx, leader, iso, qs)
		for i, u := range asked {
			if err != nil {
				u.err = err
			} else if u.err = as[i].err; u.err == nil {
				into(u, as[i])
			}
		}
	}
	fixed := func(ts int64) func(*unsettled) int64 { return func(*unsettled) int64 { return ts } }
	all := func(*unsettled) bool { return true }

	offsets(ReadUncommitted, fixed(tsEarliest), all, func(u *unsettled, a answer) { u.logStart = a.offset })
	offsets(ReadUncommitted, fixed(tsLatest), func(u *unsettled) bool { return u.needsCheck },
		func(u *unsettled, a answer) { u.logEnd = a.offset })
	offsets(e.cfg.Isolation, fixed(tsLatest), func(u *unsettled) bool { return u.needsEnd },
		func(u *unsettled, a answer) { u.end = a.offset })
	offsets(e.cfg.Isolation, func(u *unsettled) int64 { return u.start.at.UnixMilli() },
		func(u *unsettled) bool { return u.needsAtTime }, func(u *unsettled, a answer) { u.atTime = a.offset })
	offsets(ReadUncommitted, fixed(0), func(u *unsettled) bool { return u.needsFirst }, func(u *unsettled, a answer) {
		u.firstTimestamp = e.now().UnixMilli()
		u.isEmpty = a.offset < 0
		if !u.isEmpty {
			u.firstTimestamp = min(a.time, u.firstTimestamp)
		}
	})

	var qs []query
	var asked []*unsettled
	for _, u := range us {
		if u.err == nil && u.needsEpoch {
			qs = append(qs, query{id: u.p.id, epoch: u.leaderEpoch, ts: int64(u.epoch)})
			asked = append(asked, u)
		}
	}
	if len(qs) == 0 {
		return
	}
	as, err := e.epochEnds(ctx, leader, qs)
	for i, u := range asked {
		switch {
		case err != nil:
			u.err = err
		default:
			u.epochEnd, u.err = as[i], as[i].err
		}
		if u.err == nil {
			u.err = e.checkZeroAnswer(ctx, leader, u.p.topic, u.p.id.Number, u)
		}
	}
}

// check validates the position, or the group's committed offset, against the log.
func (u *unsettled) check() *batch.Error {
	if !u.needsCheck {
		return nil
	}
	if u.state == unresolved {
		if u.committed < u.logStart || u.committed > u.logEnd {
			err := outOfRange(u.p.id, u.committed, u.logStart, u.logEnd)
			err.Err = fmt.Errorf("topic %s partition %d: the group's committed offset %d is outside the available range [%d,%d)",
				u.p.id.Topic, u.p.id.Number, u.committed, u.logStart, u.logEnd)
			err.Remedy = "choose another start, or reset the group's offset"
			return err
		}
		return nil
	}
	if t, ok := u.truncation(); ok {
		return t.report(u.p.id)
	}
	if u.next < u.logStart {
		return outOfRange(u.p.id, u.next, u.logStart, u.logEnd)
	}
	return nil
}

// truncation reports whether the log has lost or replaced records before the position, and returns the details.
func (u *unsettled) truncation() (truncation, bool) {
	t := truncation{
		next: u.next, start: u.logStart, end: u.logEnd, epoch: u.epoch, nowEpoch: u.leaderEpoch,
		cut: min(u.next, u.logEnd),
	}
	if u.replaced {
		t.cut = u.next - 1
		return t, true
	}
	if u.needsEpoch {
		ee := u.epochEnd
		unknown := ee.epoch == batch.NoEpoch || ee.offset < 0
		switch {
		case unknown && u.leaderEpoch != batch.NoEpoch && u.leaderEpoch < u.epoch:
			return t, true // the leader's epoch is older than the position's, so the log has diverged
		case unknown:
		case ee.offset < u.next || ee.epoch < u.epoch:
			// The end of the epoch is the exact truncation point only if it is the position's epoch and that has ended.
			// A current epoch grows with each new record. An earlier epoch may have ended sooner in the log that was
			// read.
			t.cut = min(ee.offset, u.next-1, u.logEnd)
			t.exact = ee.epoch == u.epoch && ee.epoch < u.leaderEpoch
			return t, true
		}
	}
	return t, u.next > u.logEnd
}

// apply stores the results in the partition. If that resolves the partition's start, it returns the start and true.
func (u *unsettled) apply() (batch.Position, bool) {
	p := u.p
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clearError()
	if u.needsFirst {
		p.firstTimestamp = u.firstTimestamp
		p.hasListedFirst = true
		p.awaitsFirstRecord = u.isEmpty && !p.isAdded
	}
	if p.state == admitted {
		if u.state == admitted && p.leaderEpoch == u.leaderEpoch {
			p.verify = false
		}
		return batch.Position{}, false
	}
	if p.state != unresolved {
		return batch.Position{}, false
	}
	next := u.logStart
	switch u.start.kind {
	case startLatest:
		next = u.end
	case startTimestamp:
		next = u.atTime
		if next < 0 {
			next = u.end
		}
	case startCommitted:
		next = u.committed
	case startEarliest:
	}
	p.state = offered
	p.rewind(next, batch.NoEpoch)
	return p.position(), true
}

// changed returns an error if p's topic has been deleted and recreated. It returns nil if that cannot be determined.
func (e *Emitter) changed(ctx context.Context, p *partition, next int64) *batch.Error {
	known := p.topic.identity()
	if known == "" {
		return nil
	}
	m, err := e.metadata(ctx, []string{p.id.Topic})
	if err != nil || m[p.id.Topic] == nil {
		return nil
	}
	if id := formatID(m[p.id.Topic].TopicID); id != "" && id != known {
		return topicChanged(p.id, next, known, id)
	}
	return nil
}

// movesLeader reports whether an error means that the metadata must be refreshed.
func movesLeader(err error) bool {
	for _, k := range []*kerr.Error{
		kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID,
		kerr.InconsistentTopicID, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.ReplicaNotAvailable, kerr.KafkaStorageError,
	} {
		if errors.Is(err, k) {
			return true
		}
	}
	return false
}

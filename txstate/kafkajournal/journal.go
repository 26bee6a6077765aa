package kafkajournal

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/txstate"
)

// holderPoll is the time between two reads of the lock's holder by a process that waits. The workers of a cluster hear
// from their master, and need only workerHolderPoll.
const holderPoll, workerHolderPoll = 500 * time.Millisecond, 30 * time.Second

// journal is the journal of one pipeline or slot, as one process sees it.
type journal struct {
	topic  *topic
	reader *reader
	group  *group // elects the holder of the lock; nil for a slot's journal, which any process may claim
	self   string
	shared bool // the client belongs to a fabric

	lease atomic.Pointer[lease] // nil unless one was acquired and has not been released

	watching *topic // on a client of its own; nil until Watch needs it
}

var _ txstate.Journal = (*journal)(nil)

// Name implements txstate.Lock.
func (j *journal) Name() string {
	if j.group == nil {
		return fmt.Sprintf("the journal in partition %d of kafka topic %s", j.topic.number, j.topic.name)
	}
	return "the journal in kafka topic " + j.topic.name
}

// Holder implements txstate.Lock.
func (j *journal) Holder() string {
	last, _ := j.reader.cached()
	return last.Holder
}

// Acquire implements txstate.Lock. If the holder has crashed, Acquire waits for its session to expire even if wait is
// false, because the group's rebalance takes that long.
func (j *journal) Acquire(ctx context.Context, wait bool) (txstate.Lease, error) {
	settings, err := j.topic.ensure(ctx)
	if err != nil {
		return nil, err
	}
	var l *lease
	if j.group == nil {
		l, err = j.claim(ctx, nil, settings.batchBytes)
	} else {
		l, err = j.campaign(ctx, wait, settings.batchBytes)
	}
	if err != nil {
		return nil, err
	}
	j.topic.led.Store(true)
	j.lease.Store(l)
	return l, nil
}

// campaign joins the election, and claims the journal once it is won.
func (j *journal) campaign(ctx context.Context, wait bool, batchBytes int) (l *lease, err error) {
	m, err := j.group.join(j.topic)
	if err != nil {
		return nil, err
	}
	if err = j.awaitElection(ctx, m, wait); err == nil {
		l, err = j.claim(ctx, m, batchBytes)
	}
	if err != nil {
		m.leave(ctx)
	}
	return l, err
}

func (j *journal) awaitElection(ctx context.Context, m *member, wait bool) error {
	poll := holderPoll
	if wait && j.group.balancer != nil {
		poll = workerHolderPoll
	}
	for {
		standing, failed := m.state()
		if permanent(failed) {
			return failed
		}
		last, err := j.reader.stable(ctx)
		switch {
		case err != nil || standing == elected:
			return err
		case standing == defeated && !wait && last.Holder != "":
			return j.topic.stop(batch.CodeLockHeld,
				phrase.Of("stop that process first; a run can wait for it with %s", cmdline.Standby),
				"the lock is held by %s", last.Holder)
		}
		select {
		case <-m.changed:
		case <-time.After(poll):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Close implements txstate.Lock.
func (j *journal) Close(ctx context.Context) error {
	if j.watching != nil {
		j.watching.client.Close()
	}
	if !j.shared {
		defer j.topic.client.Close()
	}
	if l := j.lease.Load(); l != nil {
		return l.Release(ctx)
	}
	return nil
}

// Read implements txstate.Journal. An iteration that is overtaken by trimming fails with a transient error.
func (j *journal) Read(ctx context.Context, f func(txstate.JournalView) error) error {
	last, err := j.reader.latest(ctx)
	if err != nil {
		return err
	}
	return f(&view{r: j.reader, ctx: ctx, tip: last})
}

// Fence implements txstate.Journal. A producer that has not failed has no write of unknown outcome, and is kept.
func (j *journal) Fence(ctx context.Context) error {
	l := j.lease.Load()
	if l == nil {
		return j.topic.lost()
	}
	return l.exclusively(ctx, func() error {
		l.building = 0
		if l.producer != nil {
			return l.verify(ctx)
		}
		return l.settle(ctx)
	})
}

// Append implements txstate.Journal.
func (j *journal) Append(ctx context.Context, after, to txstate.Mark, record []byte) error {
	l := j.lease.Load()
	if l == nil {
		return j.topic.lost()
	}
	_, err := l.write(ctx, record, func(t *tip) error {
		if t.End != mark(after) {
			return j.topic.unavailable("the journal does not end where this process left it")
		}
		t.Unit.Key, t.End = keyWrite, mark(to)
		return nil
	})
	return err
}

// Replace implements txstate.Journal. Each record is a unit of its own, so appends can run in between.
func (j *journal) Replace(ctx context.Context, at txstate.Mark, records iter.Seq2[[]byte, error]) error {
	l := j.lease.Load()
	if l == nil {
		return j.topic.lost()
	}
	im := image{Offset: at.Offset}
	_, err := l.write(ctx, nil, func(t *tip) error {
		im.From, im.Writes = t.next(), t.next()
		if at.Offset < t.End.Offset {
			im.Writes = j.reader.writesAfter(&t.head, at.Offset)
		}
		if t.End.Offset == 0 {
			t.End.Txid = at.Txid
		}
		l.building = im.From.Seq
		return nil
	})
	if err != nil {
		return err
	}
	current := func() error {
		if l.building != im.From.Seq {
			return j.topic.unavailable("the image was abandoned")
		}
		return nil
	}
	for record, err := range records {
		if err == nil {
			_, err = l.write(ctx, record, func(t *tip) error {
				t.Unit = unit{Key: keyImage, Image: im.From.Seq}
				return current()
			})
		}
		if err != nil {
			return err
		}
		im.Bytes += int64(len(record))
	}
	last, err := l.write(ctx, nil, func(t *tip) error {
		im.To = t.after
		t.Image = im
		if at.Offset > t.End.Offset {
			t.End = mark(at)
		}
		return current()
	})
	if err != nil {
		return err
	}
	// Readers must be able to see the new head before the records of the old one disappear.
	if _, err = j.reader.awaitStable(ctx, last.after); err == nil {
		err = j.topic.trim(ctx, last.needed())
	}
	if err != nil && ctx.Err() == nil {
		j.topic.log.Warn("the journal could not be trimmed, and grows until a later image succeeds in that", "error", err)
	}
	return nil
}

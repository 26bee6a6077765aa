package exec

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// sourceOutput is the outcome of a batch's source stage.
type sourceOutput struct {
	tasks []task // as the batch's ranges
	times *times // as the batch leaves them
}

// deltaBytes is the size of the deltas that tasks have produced.
func deltaBytes(tasks []task) (n int64) {
	for _, t := range tasks {
		for _, d := range t.Deltas {
			n += d.Bytes()
		}
		for _, f := range t.feeds {
			n += f.bytes
		}
	}
	return n
}

// sourceStage reads every range of a batch through its source's task. before holds the previous batch's event times.
func (s *stages) sourceStage(ctx context.Context, j *job, before *times) (sourceOutput, error) {
	tasks, err := s.runnerOf(j).runSources(ctx, j, before)
	if err == nil {
		err = s.transfer(ctx, j, 0, tasks)
	}
	if err != nil {
		return sourceOutput{}, err
	}
	seen := make([]int64, len(tasks))
	for i, t := range tasks {
		seen[i] = t.EventTime
	}
	return sourceOutput{tasks, s.timesAfter(j.Batch, before, seen)}, nil
}

// timesAfter returns the event times that batch b leaves, whose ranges brought the event times in seen.
func (s *stages) timesAfter(b *batch.Batch, before *times, seen []int64) *times {
	after := before.next(s.plan, b, seen)
	for i, src := range s.plan.Sources {
		if src.Time != nil && s.cfg.Watermark != nil {
			after.marks[i] = s.cfg.Watermark(b.Txid, src.ID, after.marks[i])
		}
		if invariant.Enabled {
			invariant.Check(after.marks[i] >= before.marks[i], "txid %d lowers the watermark of source %s", b.Txid, src.ID)
		}
	}
	return after
}

// runSources implements runner.
func (s *stages) runSources(ctx context.Context, j *job, before *times) ([]task, error) {
	return s.runRanges(ctx, j, j.Ranges, before)
}

// runRanges runs the tasks of ranges in parallel. If several fail, it reports the first in partition order.
func (s *stages) runRanges(ctx context.Context, j *job, ranges []batch.Range, before *times) ([]task, error) {
	n := len(ranges)
	tasks, peeked := make([]task, n), make([][]plan.Peeked, n)
	failed := firstFailureOf(j.Batch)
	ctxs, cancels := make([]context.Context, n), make([]context.CancelFunc, n)
	for i := range n {
		ctxs[i], cancels[i] = context.WithCancel(ctx)
	}
	run := func(i int) (err error) {
		for _, limit := range [...]slots{s.sourceSlots[s.sourceAt[ranges[i].Source]], s.taskSlots} {
			if limit == nil {
				continue
			}
			if err := limit.acquire(ctxs[i]); err != nil {
				return err
			}
			defer limit.release()
		}
		began := s.cfg.Now()
		tasks[i], peeked[i], err = s.runSource(ctxs[i], j, ranges[i], before)
		tasks[i].took = s.cfg.Now().Sub(began)
		return err
	}
	work := func(i int) {
		defer cancels[i]()
		if err := run(i); err != nil {
			for k := failed.note(i, err); k < n; k++ {
				cancels[k]()
			}
		}
	}
	var wg sync.WaitGroup
	at := s.schedule(n)
	for k := range n {
		if s.serial || k == n-1 { // for a small batch, a new goroutine costs more than the work
			work(at(k))
			continue
		}
		wg.Go(func() { whole(func() { work(at(k)) }) })
	}
	wg.Wait()
	for _, rows := range peeked {
		j.peeks.show(rows)
	}
	return tasks, failed.first()
}

// runSource reads one range through its source's task. It returns the rows of peeks even if the task fails.
//
// The fast path does not know which record made a user's function panic, so after a panic the range runs again with
// each function guarded. That changes nothing but the error.
func (s *stages) runSource(ctx context.Context, j *job, r batch.Range, before *times) (task, []plan.Peeked, error) {
	source := s.sourceAt[r.Source]
	for careful := false; ; careful = true {
		runner, ok := s.tasks[source].get()
		if !ok {
			runner = s.plan.Sources[source].NewTask()
		}
		tc := s.sourceContext(j, r, before)
		tc.Careful = careful
		t, err := s.readRange(ctx, runner, tc, r)
		p, crashed := errors.AsType[*panicked](err)
		if !crashed {
			s.tasks[source].put(runner) // after a panic its state is unknown
			if err == nil {
				err = j.record.checkInput(r.Partition, t.Input)
			}
			return t, tc.Peeked, err
		}
		if careful {
			return t, tc.Peeked, batch.NewError(batch.Permanent, batch.CodeUserError, "process", p,
				"fix the function; nothing of this batch was applied").At(r.Partition, batch.NoOffset)
		}
	}
}

func (s *stages) sourceContext(j *job, r batch.Range, before *times) *plan.TaskContext {
	src := s.plan.Sources[s.sourceAt[r.Source]]
	tc := s.taskContext(j, before, 0)
	tc.Partition, tc.OnBad, tc.Out = r.Partition, src.OnBad, s.newDeltas(r.Source)
	if src.Time != nil {
		if tc.Future = src.Time.Future; tc.Future == 0 {
			tc.Future = plan.DefaultFuture
		}
		tc.EventTime = before.partTime(r.Partition)
	}
	return tc
}

// panicked is a recovered panic of a task.
type panicked struct {
	value any
	stack []byte
}

func (p *panicked) Error() string { return fmt.Sprintf("panic: %v\n%s", p.value, p.stack) }

func (s *stages) readRange(ctx context.Context, runner plan.Task, tc *plan.TaskContext, r batch.Range) (t task, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &panicked{value: v, stack: debug.Stack()}
		}
	}()
	if err := runner.Begin(tc); err != nil {
		return t, err
	}
	in := newInput()
	err = s.input(ctx, s.sourceAt[r.Source], r, func(c *batch.Chunk) error {
		in.add(c.Records)
		if s.cfg.Notices != nil && !tc.Careful {
			s.cfg.Notices.Read(r.Source, c)
		}
		return runner.Process(c)
	})
	if err != nil {
		return t, err
	}
	if err := runner.End(); err != nil {
		return t, err
	}
	t = finishTask(tc, r.Partition)
	t.Input = in.result()
	return t, nil
}

// checkInput compares what was read from a partition with what the record says it held. A nil record accepts anything.
func (r *record) checkInput(p batch.Partition, got batch.Input) error {
	if r == nil {
		return nil
	}
	for i := range r.Ranges {
		if e := &r.Ranges[i]; e.Partition == p && e.Input != got {
			return changedInput(r.Txid, e, got)
		}
	}
	return nil
}

func changedInput(txid batch.Txid, e *txstate.RangeEntry, got batch.Input) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "read",
		fmt.Errorf("txid %d cannot be re-read: [%d,%d) held %d records with digest %016x, now %d records with digest %016x",
			txid, e.Start, e.End, e.Records, e.Digest, got.Records, got.Digest),
		"the source changed below the recorded offsets (compaction, retention, an edited file): restore it; or, if the "+
			"batch has not committed, drop it with `tridentd abandon FILE`").At(e.Partition, e.Start)
}

// Reread passes the records of a committed range to yield. It fails at the end if they are not the records that the
// batch read.
func Reread(ctx context.Context, em emitter.Emitter, txid batch.Txid, e *txstate.RangeEntry, yield func(*batch.Chunk) error) error {
	in := newInput()
	err := em.Read(ctx, e.Range, func(c *batch.Chunk) error {
		in.add(c.Records)
		return yield(c)
	})
	if got := in.result(); err == nil && got != e.Input {
		return changedInput(txid, e, got)
	}
	return err
}

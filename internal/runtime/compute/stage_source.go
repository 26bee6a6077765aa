package compute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// SourceOutput is the outcome of a batch's source stage.
type SourceOutput struct {
	Tasks []Task           // as the batch's ranges
	Times *watermark.Times // as the batch leaves them
}

// DeltaBytes is the size of the deltas that tasks have produced.
func DeltaBytes(tasks []Task) (n int64) {
	for _, t := range tasks {
		for _, d := range t.Deltas {
			n += d.Bytes()
		}
		for _, f := range t.Feeds {
			n += f.Bytes
		}
	}
	return n
}

// SourceStage reads every range of a batch through its source's task. before holds the previous batch's event times.
func (s *Stages) SourceStage(ctx context.Context, j *Job, before *watermark.Times) (SourceOutput, error) {
	tasks, err := s.runnerOf(j).RunSources(ctx, j, before)
	if err == nil {
		err = s.transfer(ctx, j, 0, tasks)
	}
	if err != nil {
		return SourceOutput{}, err
	}
	seen := make([]int64, len(tasks))
	for i, t := range tasks {
		seen[i] = t.EventTime
	}
	return SourceOutput{tasks, s.TimesAfter(j.Batch, before, seen)}, nil
}

// TimesAfter returns the event times that batch b leaves, whose ranges brought the event times in seen.
func (s *Stages) TimesAfter(b *batch.Batch, before *watermark.Times, seen []int64) *watermark.Times {
	after := before.Next(s.plan, b, seen)
	for i, src := range s.plan.Sources {
		if src.Time != nil && s.cfg.Watermark != nil {
			after.Marks[i] = s.cfg.Watermark(b.Txid, src.ID, after.Marks[i])
		}
		if invariant.Enabled {
			invariant.Check(after.Marks[i] >= before.Marks[i], "txid %d lowers the watermark of source %s", b.Txid, src.ID)
		}
	}
	return after
}

// RunSources implements Runner.
func (s *Stages) RunSources(ctx context.Context, j *Job, before *watermark.Times) ([]Task, error) {
	return s.runRanges(ctx, j, j.Ranges, before)
}

// RunRanges runs the tasks of ranges in parallel. If several fail, it reports the first in partition order.
func (s *Stages) runRanges(ctx context.Context, j *Job, ranges []batch.Range, before *watermark.Times) ([]Task, error) {
	n := len(ranges)
	tasks, peeked := make([]Task, n), make([][]plan.Peeked, n)
	failed := firstFailureOf(j.Batch)
	ctxs, cancels := make([]context.Context, n), make([]context.CancelFunc, n)
	for i := range n {
		ctxs[i], cancels[i] = context.WithCancel(ctx)
	}
	run := func(i int) (err error) {
		for _, limit := range [...]pool.Permits{s.sourceSlots[s.SourceAt[ranges[i].Source]], s.taskSlots} {
			if limit == nil {
				continue
			}
			if err := limit.Acquire(ctxs[i]); err != nil {
				return err
			}
			defer limit.Release()
		}
		began := s.cfg.Now()
		tasks[i], peeked[i], err = s.runSource(ctxs[i], j, ranges[i], before)
		tasks[i].Took = s.cfg.Now().Sub(began)
		return err
	}
	work := func(i int) {
		defer cancels[i]()
		if err := run(i); err != nil {
			for k := failed.Note(i, err); k < n; k++ {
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
		wg.Go(func() { RefuseGoexit(func() { work(at(k)) }) })
	}
	wg.Wait()
	for _, rows := range peeked {
		j.Peeks.Show(rows)
	}
	return tasks, failed.Err()
}

// runSource reads one range through its source's task. It returns the rows of peeks even if the task fails.
//
// The fast path does not know which record made a user's function panic, so after a panic the range runs again with
// each function guarded. That changes nothing but the error.
func (s *Stages) runSource(ctx context.Context, j *Job, r batch.Range, before *watermark.Times) (Task, []plan.Peeked, error) {
	source := s.SourceAt[r.Source]
	for careful := false; ; careful = true {
		runner, ok := s.tasks[source].Get()
		if !ok {
			runner = s.plan.Sources[source].NewTask()
		}
		tc := s.sourceContext(j, r, before)
		tc.Careful = careful
		t, err := s.readRange(ctx, runner, tc, r)
		p, crashed := errors.AsType[*PanicError](err)
		if !crashed {
			s.tasks[source].Put(runner) // after a panic its state is unknown
			if err = cmp.Or(j.Space.Err(), err); err == nil {
				err = j.Record.CheckInput(r.Partition, t.Input)
			}
			return t, tc.Peeked, err
		}
		if careful {
			return t, tc.Peeked, batch.NewError(batch.Permanent, batch.CodeUserError, "process", p,
				"fix the function; nothing of this batch was applied").At(r.Partition, batch.NoOffset)
		}
	}
}

func (s *Stages) sourceContext(j *Job, r batch.Range, before *watermark.Times) *plan.TaskContext {
	src := s.plan.Sources[s.SourceAt[r.Source]]
	tc := s.taskContext(j, before, 0)
	tc.Partition, tc.OnBad, tc.Out = r.Partition, src.OnBad, s.newDeltas(j, r.Source)
	if src.Time != nil {
		tc.Future = src.Time.Future
		if tc.Future == 0 {
			tc.Future = plan.DefaultFuture
		}
		tc.EventTime = before.PartTime(r.Partition)
	}
	return tc
}

// PanicError is a recovered panic of a task.
type PanicError struct {
	Value any
	Stack []byte
}

func (p *PanicError) Error() string { return fmt.Sprintf("panic: %v\n%s", p.Value, p.Stack) }

func (s *Stages) readRange(ctx context.Context, runner plan.Task, tc *plan.TaskContext, r batch.Range) (t Task, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &PanicError{Value: v, Stack: debug.Stack()}
		}
	}()
	if err := runner.Begin(tc); err != nil {
		return t, err
	}
	in := newInput()
	err = s.input(ctx, s.SourceAt[r.Source], r, func(c *batch.Chunk) error {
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

// CheckInput compares what was read from a partition with what the record says it held. A nil record accepts anything.
func (r *Record) CheckInput(p batch.Partition, got batch.Input) error {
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

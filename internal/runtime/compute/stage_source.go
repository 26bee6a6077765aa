package compute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// SourceOutput is the outcome of a batch's source stage.
type SourceOutput struct {
	Tasks []Task           // one for each of the batch's ranges
	Times *watermark.Times // the event times after the batch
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
	if len(j.Contents) > 0 {
		s.DropPools() // idle tasks refer to the previous versions of static tables
	}
	tasks, err := s.runnerOf(j).RunSources(ctx, j, before)
	if err == nil {
		err = s.transfer(ctx, j, 0, tasks)
	}
	if err != nil {
		return SourceOutput{}, err
	}
	seen := make([]int64, len(tasks))
	for i, t := range tasks {
		seen[i] = max(t.EventTime, before.PartTime(j.Ranges[i].Partition))
	}
	return SourceOutput{tasks, s.withCutoffs(before, s.TimesAfter(j, before, seen))}, nil
}

// TimesAfter returns the event times that a batch leaves, whose ranges brought the event times in seen.
func (s *Stages) TimesAfter(j *Job, before *watermark.Times, seen []int64) *watermark.Times {
	after := before.Next(s.plan, j.Batch, seen)
	for i, src := range s.plan.Sources {
		if src.Time != nil && s.cfg.Watermark != nil {
			after.Marks[i] = s.cfg.Watermark(j.Txid, src.ID, after.Marks[i])
		}
		if invariant.Enabled {
			invariant.Check(after.Marks[i] >= before.Marks[i], "txid %d lowers the watermark of source %s", j.Txid, src.ID)
		}
	}
	return after
}

// RunSources implements Runner.
func (s *Stages) RunSources(ctx context.Context, j *Job, before *watermark.Times) ([]Task, error) {
	return s.runRanges(ctx, j, j.Ranges, before)
}

// rangeRun is the source stage of one batch in one process.
type rangeRun struct {
	stages *Stages
	job    *Job
	ranges []batch.Range
	before *watermark.Times
	tasks  []Task          // indexed like ranges
	peeked [][]plan.Peeked // likewise
	failed *firstFailure
}

// runRanges runs the tasks of ranges, in parallel unless they are small. If several fail, it reports the first in
// partition order.
func (s *Stages) runRanges(ctx context.Context, j *Job, ranges []batch.Range, before *watermark.Times) ([]Task, error) {
	n := len(ranges)
	r := &rangeRun{
		stages: s, job: j, ranges: ranges, before: before,
		tasks: make([]Task, n), peeked: make([][]plan.Peeked, n), failed: firstFailureOf(j.Batch),
	}
	at, stint := s.schedule(n), s.pools().reading.begin(s.cfg.Now, r.isSmall())
	for k := range n {
		if k < n-1 && !s.serial && !stint.staysAlone() {
			r.runTogether(ctx, at, k)
			break
		}
		r.run(ctx, at(k))
	}
	stint.end()
	for _, rows := range r.peeked {
		j.Peeks.Show(rows)
	}
	return r.tasks, r.failed.Err()
}

// isSmall reports whether the ranges have few records, which the sources have already fetched. The records of a retried
// or a recorded batch may have to be fetched again.
func (r *rangeRun) isSmall() bool {
	var offsets int64
	for i := range r.ranges {
		offsets += r.ranges[i].End - r.ranges[i].Start
	}
	return offsets <= aloneOffsets && r.job.Attempt.N <= 1 && r.job.Record == nil
}

// runTogether runs the remaining ranges in parallel, starting at position first of the schedule. A failure cancels the
// ranges that no longer matter.
func (r *rangeRun) runTogether(ctx context.Context, at func(int) int, first int) {
	n := len(r.ranges)
	ctxs, cancels := make([]context.Context, n), make([]context.CancelFunc, n)
	for i := range n {
		ctxs[i], cancels[i] = context.WithCancel(ctx)
		defer cancels[i]()
	}
	work := func(i int) {
		for k := r.run(ctxs[i], i); k < n; k++ {
			cancels[k]()
		}
	}
	var wg sync.WaitGroup
	for k := first; k < n-1; k++ {
		wg.Go(func() { RefuseGoexit(func() { work(at(k)) }) })
	}
	work(at(n - 1))
	wg.Wait()
}

// run runs the task of range i, unless a failure has made that needless. It returns the first range that no longer
// matters because the task has failed, or math.MaxInt.
func (r *rangeRun) run(ctx context.Context, i int) (needless int) {
	if !r.failed.Matters(i) {
		return math.MaxInt
	}
	if err := r.runPermitted(ctx, i); err != nil {
		return r.failed.Note(i, err)
	}
	return math.MaxInt
}

// runPermitted waits for the permits of range i, and runs its task.
func (r *rangeRun) runPermitted(ctx context.Context, i int) (err error) {
	s := r.stages
	for _, limit := range [...]pool.Permits{s.sourceSlots[s.SourceAt[r.ranges[i].Source]], s.taskSlots} {
		if limit == nil {
			continue
		}
		if err := limit.Acquire(ctx); err != nil {
			return err
		}
		defer limit.Release()
	}
	began := s.cfg.Now()
	r.tasks[i], r.peeked[i], err = s.runSource(ctx, r.job, r.ranges[i], r.before)
	r.tasks[i].Took = s.cfg.Now().Sub(began)
	return err
}

// sourceWorker is the task of a source with its context.
type sourceWorker struct {
	task      plan.Task
	frame     taskFrame
	meter     effort.Meter
	delegated pool.Queue // see delegatingTask
}

// runSource reads one range through its source's task. It returns the rows of peeks even if the task fails.
//
// The fast path does not know which record made a user's function panic, so after a panic the range runs again with
// each function guarded. That changes nothing but the error.
func (s *Stages) runSource(ctx context.Context, j *Job, r batch.Range, before *watermark.Times) (Task, []plan.Peeked, error) {
	pools, source := s.pools(), s.SourceAt[r.Source]
	idle := &pools.sources[source].workers
	for careful := false; ; careful = true {
		w, ok := idle.Get()
		if !ok {
			w = &sourceWorker{task: s.plan.Sources[source].NewTask()}
		}
		tc := s.beginSourceTask(w, pools, j, r, before)
		tc.Careful = careful
		w.delegated.Limit = 0
		if _, can := w.task.(delegatingTask); can && !careful {
			w.delegated.Limit = s.jobsFor(j, r)
		}
		t, err := s.readRange(ctx, w, r)
		peeked := tc.Peeked
		if err == nil {
			w.frame.release(pools)
			idle.Put(w)
		}
		p, crashed := errors.AsType[*PanicError](err)
		if !crashed {
			if err = cmp.Or(j.Space.Err(), err); err == nil {
				err = j.Record.CheckInput(r.Partition, t.Input)
			}
			return t, peeked, err
		}
		if careful {
			return t, peeked, batch.NewError(batch.Permanent, batch.CodeUserError, "process", p,
				"fix the function; nothing of this batch was applied").At(r.Partition, batch.NoOffset)
		}
	}
}

// beginSourceTask sets a worker up for a range, and returns its context.
func (s *Stages) beginSourceTask(w *sourceWorker, from *pools, j *Job, r batch.Range, before *watermark.Times) *plan.TaskContext {
	source := s.SourceAt[r.Source]
	src := s.plan.Sources[source]
	w.frame.outbox, w.frame.spares = s.takeOutbox(from), &from.sources[source].spares
	tc := s.beginTask(&w.frame, j, before, 0)
	tc.Meter = &w.meter
	tc.Partition, tc.OnBad = r.Partition, src.OnBad
	tc.Lookups = j.lookupsOf(r.Partition)
	if src.Partitioned {
		tc.PartitionColumns = hive.ColumnsOf(r.Topic)
	}
	tc.Time = src.Time
	if check, ok := w.task.(columnCheck); ok {
		check.SetUnordered(j.Record != nil && j.Record.HasUnorderedColumns)
		check.SetPresumed(s.presumedColumns(j))
	}
	return tc
}

// columnCheck is a source task that stops at a file which has lost a column. See package filecolumns.
type columnCheck interface {
	SetUnordered(bool)
	SetPresumed([]plan.SourceColumn)
}

// presumedColumns returns the presumed columns, or none for a replay, which reads the earlier files itself.
func (s *Stages) presumedColumns(j *Job) []plan.SourceColumn {
	if j.IsReplayed {
		return nil
	}
	return s.plan.Choices.PresumedColumns
}

// PanicError is a recovered panic of a task.
type PanicError struct {
	Value any
	Stack []byte
}

func (p *PanicError) Error() string { return fmt.Sprintf("panic: %v\n%s", p.Value, p.Stack) }

// readRange passes a range through a worker's task, and counts that as work of its source.
func (s *Stages) readRange(ctx context.Context, w *sourceWorker, r batch.Range) (t Task, err error) {
	err = w.meter.Run(ctx, s.SourceAt[r.Source], w.frame.context.Space, func() (err error) {
		t, err = s.feedTask(ctx, w, r)
		return err
	})
	return t, err
}

func (s *Stages) feedTask(ctx context.Context, w *sourceWorker, r batch.Range) (t Task, err error) {
	runner, tc := w.task, &w.frame.context
	defer func() {
		if v := recover(); v != nil {
			err = &PanicError{Value: v, Stack: debug.Stack()}
		}
	}()
	tc.Lookups.Context = ctx
	if err := runner.Begin(tc); err != nil {
		return t, err
	}
	defer w.delegated.Abandon()
	in := newInput()
	skipped := skipper{tc: tc}
	err = s.input(ctx, s.SourceAt[r.Source], r, func(c *batch.Chunk) error {
		in.addChunk(c)
		c = skipped.filter(c)
		if s.cfg.Notices != nil && !tc.Careful {
			s.cfg.Notices.Read(r.Partition, c, tc.PartitionColumns)
		}
		return w.meter.Catch(func() error {
			w.meter.Read(len(c.Records))
			return processOrDelegate(runner, c, &w.delegated)
		})
	})
	// The delegated chunks precede a read that has failed, and so do their errors.
	if err := cmp.Or(w.delegated.Drain(), err); err != nil {
		return t, err
	}
	if err := runner.End(); err != nil {
		return t, err
	}
	if err := skipped.reject(); err != nil {
		return t, err
	}
	t = w.frame.finish(r.Partition)
	t.Input = in.result()
	t.FirstTimestamp = in.firstTimestamp
	t.UnknownSchemas = tc.Lookups.Unknown()
	return t, nil
}

// CheckInput compares what was read from a partition with what the record says it held. A nil record accepts anything.
func (r *Record) CheckInput(p batch.Partition, got batch.Input) error {
	if r == nil {
		return nil
	}
	for i := range r.Ranges {
		if e := &r.Ranges[i]; e.Partition == p && !isSameInput(e.Input, got) {
			return changedInput(r.Txid, e, got)
		}
	}
	return nil
}

func changedInput(txid batch.Txid, e *txstate.RangeEntry, got batch.Input) *batch.Error {
	return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, "read",
		fmt.Errorf("txid %d cannot be re-read: [%d,%d) held %d records with digest %016x, now %d records with digest %016x",
			txid, e.Start, e.End, e.Records, e.Digest, got.Records, got.Digest),
		phrase.Of("the source changed below the recorded offsets (compaction, retention, an edited file): restore it; "+
			"or, if the batch has not committed, drop it %s", cmdline.Abandon.By())).At(e.Partition, e.Start)
}

// Reread passes the records of a committed range to yield. It fails at the end if they are not the records that the
// batch read.
func Reread(ctx context.Context, em emitter.Emitter, txid batch.Txid, e *txstate.RangeEntry, yield func(*batch.Chunk) error) error {
	in := newInput()
	err := em.Read(ctx, e.Range, func(c *batch.Chunk) error {
		in.addChunk(c)
		return yield(c)
	})
	if got := in.result(); err == nil && !isSameInput(got, e.Input) {
		return changedInput(txid, e, got)
	}
	return err
}

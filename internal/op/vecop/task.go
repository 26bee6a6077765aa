package vecop

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// task runs the rows of one partition, or of one shard, through all branches of a stage.
type task struct {
	compiler
	stage     *stages.Stage
	costs     blockCosts
	expands   bool                 // the stage can turn a record into much more data, and so can reach the memory limits
	widest    map[rel.ColumnID]int // see newBlockCosts
	blockRows int                  // at most BlockRows
	// sendsLast says that another task shares the context, and that all its deltas must come before those of this one.
	sendsLast bool
	input     *recordInput   // of a source stage; nil otherwise
	feeder    *stage         // of a later stage; nil otherwise
	origins   stamps.Origins // see appendStampHead

	root       *frame
	times      *vec.Column // the event times of the block's records; nil if they have none
	branches   []branch
	fork       forkStep // of the branches
	collectors []collector
	byTarget   map[any]collector
	changes    map[*stages.Operator]plan.RowChanges // see neededChanges
	tombstones []*upsertStep                        // the steps that take records without a value

	conversions map[rel.ColumnID]*conversion
	pass        int // counts the calls of run

	orderedPaths int64 // the number of its orderKeys
	rangeIndex   int   // of a source task that has any

	// neverLate says that the rows of the block cannot be late, although other rows of the stage can.
	neverLate bool
	// onWatermarkChange has a function for each step that keeps a watermark, which reads it again after a change of neverLate.
	onWatermarkChange []func()

	tc       *plan.TaskContext
	ctx      scalar.Context
	unusable error // set by a step that cannot run or continue in this batch
	// vacancyMayFail is set for YAML, where steps after a total need not expect a row without input.
	vacancyMayFail bool

	// These describe the current block. In a later stage a record stands for one row, with its key and its number.
	records  []batch.Record
	rejected []rejection
	vacant   bool // the row is that of a total without input rows
	sel      []int32
}

// collector gathers what one task produces for one operator or sink, from all paths that lead there.
type collector interface {
	begin(tc *plan.TaskContext)
	// endBlock is called after all branches have run over a block.
	endBlock()
	// end hands the output of the batch to the task context.
	end() error
}

// collectorOf returns the task's collector for a target, and creates it on first use.
func collectorOf[C collector](t *task, target any, create func() C) C {
	if c, ok := t.byTarget[target]; ok {
		return c.(C)
	}
	c := create()
	t.collectors = append(t.collectors, c)
	t.byTarget[target] = c
	return c
}

func (c compiler) newTask(s *stages.Stage) *task {
	t := &task{compiler: c, stage: s, root: newFrame(nil), costs: c.costs.of(s), blockRows: BlockRows, byTarget: map[any]collector{}}
	t.expands, t.widest = t.costs != nil, map[rel.ColumnID]int{}
	if s.Scan != nil {
		t.times = t.root.column(s.Scan.Time)
	} else if s.Timed {
		t.times = new(vec.Column)
	}
	t.conversions = map[rel.ColumnID]*conversion{}
	t.changes = neededChanges(s)
	t.branches = t.newBranches(s.Steps, t.root)
	t.fork = (forkStep{t: t, branches: t.branches})
	if s.Scan != nil {
		t.input = newRecordInput(t)
	}
	return t
}

// Begin implements plan.Task.
func (t *task) Begin(tc *plan.TaskContext) error {
	t.tc, t.unusable = tc, nil
	t.neverLate = false
	t.ctx = scalar.Context{Batch: tc.Batch, Partition: tc.Partition, Errs: t.ctx.Errs[:0], Built: t.ctx.Built, Meter: tc.Meter}
	if t.input != nil {
		t.input.begin(tc)
	}
	if t.input != nil && t.orderedPaths > 0 {
		t.rangeIndex = roworder.RangeOf(tc.Batch, tc.Partition)
	}
	beginAll(t.branches, tc)
	for _, c := range t.collectors {
		c.begin(tc)
	}
	return t.unusable
}

// widen notes the size of the largest value that a static table has for a column. Blocks get smaller if need be.
func (t *task) widen(column rel.ColumnID, size int) {
	if size != t.widest[column] {
		t.widest[column] = size
		t.costs = newBlockCosts(t.stage, t.widest)
	}
}

// Process implements plan.Task.
func (t *task) Process(c *batch.Chunk) error {
	if err := t.input.header(c.Fields); err != nil {
		return err
	}
	for rest := c.Records; len(rest) > 0; {
		records := rest[:t.costs.Block(rest[:min(len(rest), t.blockRows)])]
		rest = rest[len(records):]
		t.startBlock(records)
		sel, err := t.input.decode(records)
		if err != nil {
			return err
		}
		t.input.checkUnits(sel)
		t.runWithTombstones(sel, t.input.deleted)
		if err := t.flushRejected(); err != nil {
			return err
		}
	}
	return nil
}

// startBlock gives the root frame one row for each record. The caller fills its columns.
func (t *task) startBlock(records []batch.Record) {
	t.records, t.rejected = records, t.rejected[:0]
	t.ctx.Built = vec.Extend(t.ctx.Built[:0], len(records))
	r := t.root
	r.rows.N = len(records)
	r.records, r.offsets = vec.Iota(r.records, len(records)), r.offsets[:0]
	for i := range records {
		r.offsets = append(r.offsets, records[i].Offset)
	}
}

// run passes the selected rows of the root frame through all branches.
func (t *task) run(sel []int32) { t.runWithTombstones(sel, nil) }

// runWithTombstones is run for a block that also has records without a value, which go only to tables. A table orders
// them among its other rows by their offsets, so it must have both before the end of the block lets it send any.
func (t *task) runWithTombstones(sel, deleted []int32) {
	if len(sel) == 0 && len(deleted) == 0 {
		return
	}
	if t.input == nil { // a source counts its records as it decodes them
		t.tc.Rows.Emitted += int64(len(sel))
	}
	t.tc.Meter.Check()
	t.pass++
	if len(sel) > 0 {
		t.fork.run(sel)
	}
	if len(deleted) > 0 {
		for _, u := range t.tombstones {
			u.delete(deleted)
		}
	}
	for _, c := range t.collectors {
		c.endBlock()
	}
}

// fail ends the batch after the current block, unless err is nil.
func (t *task) fail(err error) {
	if t.unusable == nil {
		t.unusable = err
	}
}

// End implements plan.Task.
func (t *task) End() error {
	for _, c := range t.collectors {
		if err := c.end(); err != nil {
			return err
		}
	}
	t.tc.Built += t.ctx.AllBuilt
	t.tc, t.records = nil, nil
	return nil
}

// tooLarge is the error for a batch whose output exceeds a limit, such as the capacity of plan.Deltas.
func tooLarge(what phrase.Phrase, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "", phrase.Errorf("%s: %w", what, err),
		"lower batch.max_records")
}

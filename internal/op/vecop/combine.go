package vecop

import (
	"cmp"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
)

// combiner is the map-side combine of one aggregate in one task. It adds rows up in the order of their records, and
// the rows of one record in the order of their paths.
type combiner struct {
	t       *task
	x       *stages.Operator
	to      *rel.Aggregate // x.Node
	paths   []*combineStep
	expires bool // rows of the state expire by event time

	groups   keytable.Table
	list     *rowList // instead of groups, with keyed windows
	spans    keyedwindow.Spans
	accums   []accum.Grouped
	distinct distinctValues
	latest   ttl.Times // by group, if expires is set
	runs     ttl.Runs  // if expires is set; the key of a group then ends in the number of its run
	rows     []int64   // by group, if the aggregate retracts
	singles  []int32   // a group for each row: see sendUncombined

	slides    *sliding.Sender // nil unless the aggregate hides open sliding windows
	firstOpen int64           // the number of the first of those that mark has not closed
	batchTime int64

	mark         plan.Watermark
	failed       *batch.Error
	next         []int // for each path, the next row to add
	cells, delta []byte
	memory       combinerMemory
}

func newCombiner(t *task, x *stages.Operator, a *rel.Aggregate) *combiner {
	c := &combiner{t: t, x: x, to: a, expires: a.State != nil && a.State.TTL.ByEventTime()}
	c.memory.content = spill.Content{
		Op: "aggregate", Of: phrase.Stream(a.Stream), What: "its groups in one partition", Remedy: spill.SmallerBatches,
	}
	if x.HidesSlides() {
		c.slides = &sliding.Sender{Windows: sliding.Number(a.Windows.Fixed()), Results: x.Slot}
	}
	c.allocate()
	return c
}

// allocate gives the combiner new, empty accumulators.
func (c *combiner) allocate() {
	c.accums = nil
	if c.to.Windows.Keyed() {
		c.list = new(rowList)
	}
	for _, v := range c.to.Values {
		c.accums = append(c.accums, accum.NewGrouped(v.Call(), v.Arg, v.By))
	}
	c.initDistinct()
}

// readMark finds out which windows are open for the rows of the block.
func (c *combiner) readMark() {
	c.mark = plan.NoWatermark
	if c.to.Windows.ByEventTime() {
		c.mark = c.to.Windows.Closing(c.t.watermark(c.x))
	}
	if c.slides != nil {
		c.firstOpen = c.slides.FirstOpen(int64(c.mark))
	}
	c.resetPanes()
}

func (c *combiner) begin(tc *plan.TaskContext) {
	c.clear()
	c.failed = nil
	if c.slides != nil {
		c.slides.Begin(tc)
		c.batchTime = tc.Batch.Time.UnixNano()
	}
	c.readMark()
	if c.expires {
		c.runs.Reset(tc, int64(c.to.State.TTL.After))
	}
	m := &c.memory
	m.account = tc.Space.Account()
	m.pinned = tc.Space.Account()
	m.deferred = nil
}

// clear removes all groups.
func (c *combiner) clear() {
	c.groups.Reset()
	c.distinct.reset()
	c.latest = c.latest[:0]
	c.rows = c.rows[:0]
	c.memory.sampledAt = 0
	for i, a := range c.accums {
		a.Reset()
		if f, ok := a.(*accum.Fed); ok {
			f.Canonical = stored.CountsUntyped(&c.to.Values[i])
		}
	}
	if c.list != nil {
		c.list.reset()
		c.spans.Reset(stored.CombinedGap(c.to))
	}
}

func (c *combiner) endBlock() {
	if c.list == nil && c.paths[0].orderKeys.sorts() {
		c.t.fail(c.sendUncombined())
		return
	}
	n := c.len()
	if c.memory.deferred != nil {
		n = c.memory.kept
	}
	for _, a := range c.accums {
		a.Grow(n)
	}
	if c.x.Retracts {
		c.rows = vec.Extend(c.rows, n)
	}
	if len(c.paths) == 1 {
		c.add(c.paths[0], 0, len(c.paths[0].sel))
	} else {
		c.interleave()
	}
	for _, p := range c.paths {
		p.sel = nil
		if len(p.panes.groups) > maxPaneGroups {
			p.panes.reset()
		}
	}
	if c.t.tc.Space != nil {
		c.t.fail(cmp.Or(c.relieve(), c.runs.Check()))
	}
}

// interleave adds the rows of several paths in runs. A run ends where another path has an earlier record.
func (c *combiner) interleave() {
	c.next = vec.Extend(c.next[:0], len(c.paths))
	for {
		first, other := c.earliest()
		if first < 0 {
			return
		}
		p, from := c.paths[first], c.next[first]
		to := from + 1
		if other < 0 {
			to = len(p.sel)
		}
		for ; to < len(p.sel); to++ {
			if rec, o := p.record(to), c.paths[other].record(c.next[other]); rec > o || rec == o && other < first {
				break
			}
		}
		c.add(p, from, to)
		c.next[first] = to
	}
}

// earliest returns the two paths whose next rows have the earliest records; -1 where there is none.
func (c *combiner) earliest() (first, second int) {
	first, second = -1, -1
	before := func(i, j int) bool {
		return j < 0 || c.paths[i].record(c.next[i]) < c.paths[j].record(c.next[j])
	}
	for i, p := range c.paths {
		switch {
		case c.next[i] == len(p.sel):
		case before(i, first):
			first, second = i, first
		case before(i, second):
			second = i
		}
	}
	return first, second
}

// record returns the index in the block of the record that the kth selected row comes from.
func (s *combineStep) record(k int) int32 { return s.f.records[s.sel[k]] }

// add adds a range of a path's selected rows.
func (c *combiner) add(p *combineStep, from, to int) {
	sel, groups := p.sel[from:to], p.groups[from:to]
	if c.memory.deferred != nil {
		sel, groups = c.deferNew(p, sel, groups)
	}
	if c.x.Retracts {
		for _, group := range groups {
			c.rows[group]++
		}
	}
	for i, a := range c.accums {
		if bad, err := a.Add(p.args[i].column, p.bys[i].column, sel, groups); err != nil && c.failed == nil {
			c.overflow(p, i, bad, err)
		}
	}
}

// overflow notes that function i has failed for a group.
func (c *combiner) overflow(p *combineStep, i int, group int32, err error) {
	key := value.KeyText(c.key(int(group)))
	err = phrase.Errorf("%s, aggregate %s, key %s: %w", phrase.Stream(c.to.Stream), c.to.Values[i].Name, key, err)
	c.failed = phrase.NewError(batch.Permanent, batch.CodeOverflow, p.label, err, remedy.Overflow).At(c.t.tc.Partition, batch.NoOffset)
}

func (c *combiner) key(group int) []byte {
	switch {
	case c.expires:
		key := c.groups.Key(group)
		return key[:len(key)-ttl.RunSize]
	case c.list == nil:
		return c.groups.Key(group)
	}
	key, _ := c.list.row(group)
	return key
}

func (c *combiner) end() error {
	m := &c.memory
	defer m.pinned.Release()
	c.runs.End()
	m.account.Release() // the deltas take the place of the groups
	switch {
	case c.failed != nil:
		return c.failed
	case m.deferred == nil:
		return c.send()
	}
	if err := c.restart(); err != nil {
		return err
	}
	m.pinned.Release()
	return c.addDeferred()
}

// send emits one delta for each group, in the order in which the groups first appeared.
func (c *combiner) send() error {
	deltas := c.t.tc.Out[c.x.Slot]
	if c.list != nil {
		return c.endList(deltas)
	}
	if c.slides != nil {
		return c.sendSpans()
	}
	for n := range c.groups.Len() {
		cells := c.cells[:0]
		if c.expires {
			cells = c.runs.AppendSpan(cells, c.latest[n])
		} else if c.x.Retracts {
			cells = aggcell.AppendCount(cells, c.rows[n])
		}
		for _, a := range c.accums {
			cells = a.Append(cells, n)
		}
		c.cells = cells
		if c.x.Retracts {
			c.delta = plan.Change{Row: cells, Weight: c.t.weight(true)}.Append(c.delta[:0])
			cells = c.delta
		}
		if err := deltas.Add(c.key(n), cells); err != nil {
			return tooLarge(phrase.Stream(c.to.Stream), err)
		}
	}
	return c.sendDistinct()
}

// endList emits one delta for each row. It repeats the loop of send, because a shared function for one delta costs a
// measurable part of a task with many groups.
func (c *combiner) endList(deltas *plan.Deltas) error {
	for _, n := range c.list.sorted(len(c.paths)) {
		key, head := c.list.row(n)
		cells := append(c.cells[:0], head...)
		if len(head) == 0 && c.spans.Gap != 0 {
			cells = c.spans.AppendHead(cells, n)
		}
		for _, a := range c.accums {
			cells = a.Append(cells, n)
		}
		c.cells = cells
		if err := c.list.send(deltas, n, key, cells); err != nil {
			return tooLarge(phrase.Stream(c.to.Stream), err)
		}
	}
	return nil
}

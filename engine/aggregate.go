package engine

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// Aggregate maintains the aggregate of each key's values in a state called name. It is Trident's persistentAggregate.
// [Updates] and [Closed] emit its rows downstream. If to is given, the rows are also written to that external store:
// see [WriteThrough].
func Aggregate[K comparable, T any](g Grouped[K, T], name string, a agg.Aggregation[T], to ...Outside) *State[K] {
	s := &State[K]{key: g.codec}
	aggregatorOf(g, "aggregate ", name, a).declareState(&s.stateRows, to)
	return s
}

// declareState implements Aggregate, and describes the state in s.
func (g *aggregator) declareState(s *stateRows, to []Outside) {
	p := g.in.p
	name := g.name
	a := g.a.of
	for _, o := range to {
		WriteThrough(p, name, o)
	}
	*s = stateRows{p: p, name: name, sources: g.in.sources, timed: g.in.timed, trail: g.in.trail}
	if g.windows != nil && g.windows.late.from == nil {
		g.windows.late.from = s
	}
	p.addState(name)
	if err := a.Err(); err != nil {
		p.errorf("state %s: %w", name, err)
	}
	if !g.isValid {
		return
	}
	windows := g.windows.settings()
	if windows != nil {
		windows = new(*windows) // the aggregates of a group can get different retentions
	}
	lists := !a.Exact() && g.a.hasLists()
	mergeable := a.Exact() || lists && aggcell.Appendable(g.a.zero())
	e := aggregate.Persistent{
		Aggregate: keyedwindow.Aggregate{Merge: a.Merge, Update: a.Update, Lists: lists, Custom: p.customOf("aggregate "+name, a)},
		State:     name, Key: g.codec.Columns(), Values: a.Columns(), Windows: windows,
		Zero: g.a.zero, Mergeable: mergeable, Appends: lists,
		HidesOpen: p.checkHidden(name, windows, a.Columns()),
		Step:      name, Late: func() aggregate.LateRows { return g.windows.late.handling(s) },
	}.Exchange(name)
	if windows == nil {
		e.Deletable = &plan.Deletable{State: name}
	} else if !g.windows.hasRetention {
		p.openRetentions = append(p.openRetentions, openRetention{e, windows})
	}
	s.exchange = e
	s.windows = windows
	p.orderOf(e).Emits = windows.ClosingOrder()
	p.noteCells("state "+name, cellTypes(g.a))
	p.storesCells(e, g.key.typ, cellTypes(g.a))
	p.report.aggregate(name, g.in.trail, windows, a.Columns())
	if windows.ByEventTime() {
		p.timed[e.OwnState()] = g.in.sources
	}
	if windows.Keyed() {
		s.keyed = &windows.Shape
		g.sendEach(e)
		for _, st := range []string{name, e.OwnState().Schema.Name} {
			p.define(g.in.trail, st, "group", "window "+windows.Shape.String(), "aggregate")
		}
	} else {
		if e.Rows().HidesOpen {
			g.addSlides(e.Rows())
		}
		g.exchange(e)
		p.define(g.in.trail, name, "group", "aggregate")
	}
	p.describe("  state %s: %s by %s", name, aggregateNames(a.Columns()), columnNames(e.Rows().Schema.Key))
}

func aggregateNames(cols []state.Column) string { return plantext.Measures(cols) }

// exchange adds e to the pipeline. It gives each task of the stream a combine, which aggregates the task's values by
// key before it sends them to e.
func (g *aggregator) exchange(e *plan.Exchange) {
	p := g.in.p
	name := g.name
	a := g.a.of
	index := len(p.exchanges)
	p.exchanges = append(p.exchanges, e)
	e.KeyColumns = g.codec.Columns()
	if len(e.KeyColumns) == 0 {
		p.onOneSlot(e)
	}
	p.orderOf(e).Needs = aggregateNeeds(a.Columns(), nil)
	g.in.sendBoxed(index, func(b *builder, variable any) func(*rec) {
		c := &combine{g: g, name: name, index: index, p: p, careful: b.careful, value: variable, key: g.newWriter(b)}
		c.table = g.a.newTable()
		c.slots = g.newSlots(c.key.variable)
		if timedDeltas(e) {
			if op, ok := e.NewOperator().(*ttl.Operator); ok {
				c.timed, c.ttl = true, op.TTL
			}
		}
		if g.windows == nil && !c.timed {
			c.text, _ = c.key.variable.(*string)
		}
		c.step = "aggregate " + name
		c.canUncombine = e.Custom != nil && e.Custom.CombinesIn(c.step)
		c.locator = newLocator(c.step, a, c.timed)
		c.lists = g.a.hasLists()
		c.canFlushEarly = !c.timed && (a.Exact() || c.lists && aggcell.Appendable(g.a.zero()))
		c.content = spill.Content{Op: "aggregate", What: "the groups of " + name + " in one partition", Remedy: phrase.Plain("lower the batch's MaxRecords")}
		if w := g.windows; w != nil && w.late.n != nil && w.late.from.exchange == e {
			c.late = w.late.n.buildBoxed(b)
		}
		b.begin = append(b.begin, c.reset)
		b.end = append(b.end, c.flush)
		switch {
		case g.windows == nil:
			return c.add
		case e.Rows() != nil && e.Rows().HidesOpen:
			c.slides = &sliding.Sender{Windows: sliding.Number(g.windows.time), Results: index}
			return c.addToSpan
		case !g.windows.Simple():
			c.layout = g.windows.time.Layout()
			return func(rc *rec) {
				c.addToWindows(rc)
				c.endValue(rc)
			}
		}
		return c.addWindowed
	})
}

// combine pre-aggregates the values that one task sends to an exchange, like a combiner in MapReduce. It keeps the
// partial aggregate of each group in a numbered slot of its table. When the task ends, it sends each partial aggregate
// to the exchange as a delta.
type combine struct {
	g       *aggregator
	name    string
	step    string
	index   int
	p       *Pipeline
	careful bool
	// uncombined makes the task send each value at once, as a delta of its own.
	uncombined bool
	// canUncombine says that a failure of combined values makes the batch run again with uncombined set.
	canUncombine bool

	value any // the variable with the current value
	key   *keyWriter
	text  *string // the variable of the key if texts is used, and otherwise nil

	table   boxedTable
	locator *locator
	slots   slotMap
	texts   keytable.Table // replaces slots for plain string keys, without windows or event-time TTL
	keys    []byte         // the encoded keys, concatenated
	ends    []int          // by slot: where its key ends in keys
	live    []bool         // by slot: whether a value has been added; false only after a failure
	cells   []byte

	combineMemory

	timed  bool      // the state has a TTL in event time, so each delta begins with its values' times
	latest ttl.Times // by slot: the event times of the group's values, if timed is set
	ttl    int64
	runs   ttl.Runs
	runKey []byte

	// The remaining fields are used only with windows.
	mark   plan.Watermark // rows of the windows that this watermark has closed are late
	late   push[any]      // receives late rows; if nil, they are rejected
	layout window.Layout
	starts []int64
	slides *sliding.Sender // nil unless the state hides its open windows
}

// combineMemory estimates the memory that a combine uses.
type combineMemory struct {
	// canFlushEarly is true if sending a group in several parts gives the same result as sending it whole.
	canFlushEarly bool
	// lists is true if the aggregate collects lists, so that a group grows with each value.
	lists   bool
	account spill.Account
	content spill.Content

	added                 int // the number of values added since the last flush
	sampledAt, groupBytes int // the value of added when the groups were last measured, and the size of one group
	valueBytes            int // the sampled size of one value, if lists is set
}

// checkEvery is the number of values between two checks of a combine's size.
const checkEvery = 256

// checkMemory estimates the size of the groups. If memory is short, it sends them early, provided that this cannot
// change a result. Groups that cannot be sent early stay in memory, and the batch fails if they do not fit.
func (c *combine) checkMemory(rc *rec) {
	const perGroup, copies = 192, 3
	if n := len(c.ends); n > 0 && c.added > 2*c.sampledAt {
		samples, size := min(n, 4), math.MaxInt
		for i := range samples { // take the smallest sample, so that one hot key does not inflate the estimate
			size = min(size, copies*c.slotBytes(i*n/samples))
		}
		c.sampledAt, c.groupBytes = c.added, size
		if c.lists {
			c.groupBytes, c.valueBytes = 0, max(size*n/c.added, 16)
		}
	}
	size := len(c.keys) + len(c.ends)*(perGroup+c.groupBytes) + c.added*c.valueBytes
	if c.locator != nil {
		size += c.locator.origins.Bytes()
	}
	if table, ok := c.table.cells.(aggport.Undoing); ok {
		size += table.UndoBytes()
	}
	if !c.canFlushEarly {
		if err := c.account.Pin(size, &c.content); err != nil {
			rc.fail(err)
		}
	} else if c.account.Over(size) {
		c.flush(rc)
		c.table = c.g.a.newTable()
		c.slots = c.g.newSlots(c.key.variable)
		c.texts = keytable.Table{}
		c.keys = nil
		c.ends = nil
		c.live = nil
		c.reset(rc)
	}
}

// slotBytes returns the size of a slot's cells, or 0 for a user's accumulator that cannot be stored at present.
func (c *combine) slotBytes(slot int) int {
	switch {
	case c.locator == nil:
		c.cells = c.table.cells.Append(c.cells[:0], slot)
		return len(c.cells)
	case c.locator.encode(c.table.cells, slot) == nil:
		return len(c.locator.cells)
	}
	return 0
}

func (c *combine) reset(rc *rec) {
	c.uncombined = c.p.exchanges[c.index].Ordered || slices.Contains(rc.tc.Uncombined, c.step)
	if c.uncombined { // clearing the tables of a combined batch for each value would be slow
		c.slots = c.g.newSlots(c.key.variable)
		c.texts = keytable.Table{}
	}
	if c.g.windows != nil {
		c.mark = c.g.windows.Closing(rc.tc.Watermark(c.p.exchanges[c.index].OwnState().TimeSources))
	}
	if c.slides != nil {
		c.slides.Begin(rc.tc)
	}
	c.clear(rc)
}

// clear removes all groups.
func (c *combine) clear(rc *rec) {
	c.account = rc.tc.Space.Account()
	c.added = 0
	c.sampledAt = 0
	c.table.cells.Reset()
	c.locator.reset()
	c.slots.clear()
	c.texts.Reset()
	c.keys = c.keys[:0]
	c.ends = c.ends[:0]
	c.live = c.live[:0]
	c.latest = c.latest[:0]
	if c.timed {
		c.runs.Reset(rc.tc, c.ttl)
	}
}

func (c *combine) addWindowed(rc *rec) {
	w := c.g.windows.time
	start := window.Start(rc.time, w.Size, w.Offset)
	if c.mark.Closed(w.End(start)) && rc.canBeLate() {
		c.tooLate(rc, start)
		return
	}
	c.put(rc, start)
	c.endValue(rc)
}

func (c *combine) add(rc *rec) {
	c.put(rc, 0)
	c.endValue(rc)
}

// endValue is called after a value has been added to all its groups.
func (c *combine) endValue(rc *rec) {
	if c.uncombined {
		c.sendValue(rc)
	}
}

func (c *combine) sendValue(rc *rec) {
	c.flush(rc)
	c.clear(rc)
}

// put adds the value to its group in the window that begins at start, and reports whether it succeeded.
func (c *combine) put(rc *rec, start int64) bool {
	c.added++
	if c.added%checkEvery == 0 && rc.tc.Space != nil {
		c.checkMemory(rc)
		if c.timed {
			rc.fail(c.runs.Check())
		}
	}
	if !c.key.compute(rc, "group by", c.value) {
		return false
	}
	if c.timed {
		c.runKey, _ = c.encode(c.runKey[:0], start) // the key is encoded again below, which reports any error
		start = int64(c.runs.Of(c.runKey, rc.time))
	}
	var slot int32
	var known bool
	byText := c.text != nil
	if byText {
		// texts numbers its keys from 0, as the table numbers its slots. The two stay in step, because encoding a
		// string cannot fail and so each new key gets a slot below.
		slot = c.texts.Number(mem.Bytes(*c.text))
		known = int(slot) < len(c.ends)
	} else {
		slot, known = c.slots.get(start)
	}
	if !known {
		keys, err := c.encode(c.keys, start)
		if err != nil {
			rc.bad("group by", err)
			return false
		}
		slot = int32(c.table.cells.New())
		if !byText {
			c.slots.set(start, slot)
		}
		c.ends = append(c.ends, len(keys))
		c.keys = keys
		c.live = append(c.live, false)
	}
	if rc.tc.Keys.Skip(c.index, 1) == 0 {
		rc.tc.Keys.Take(c.index, c.groupKeyOf(int(slot)))
	}
	if c.careful || c.uncombined && c.canUncombine {
		ok := c.addCarefully(rc, slot)
		switch {
		case c.timed && ok:
			c.latest.Note(int(slot), rc.time)
		case c.timed:
			c.runs.Undo()
		}
		return ok
	}
	if err := c.table.add(int(slot), c.value); err != nil {
		if isBadRecord(err) && rc.tc.OnBad != plan.Stop {
			panic(err) // reruns the task in careful mode, which can undo a partial Add
		}
		c.fail(rc, err)
		return false
	}
	c.live[slot] = true
	c.locator.note(rc, int(slot))
	if c.timed {
		c.latest.Note(int(slot), rc.time)
	}
	return true
}

// groupKeyOf returns the encoded key of a slot, without its window.
func (c *combine) groupKeyOf(slot int) []byte {
	start := 0
	if slot > 0 {
		start = c.ends[slot-1]
	}
	key := c.keys[start:c.ends[slot]]
	if c.g.windows != nil {
		key = key[windowKeyBytes(c.g.windows.time):]
	}
	return key
}

// windowKeyBytes returns the size of the columns of a window, with which the keys of its rows begin.
func windowKeyBytes(w *state.Window) int {
	return len(w.Columns()) * len(value.AppendKeyTime(nil, 0))
}

func (c *combine) addCarefully(rc *rec, slot int32) bool {
	var ok bool
	var err error
	if c.canUncombine {
		ok, err = c.addToPartial(rc, int(slot))
	} else {
		ok, err = addCarefully(rc, c.table, c.locator, int(slot), c.step, c.value)
	}
	switch {
	case err != nil:
		c.fail(rc, err)
	case ok:
		c.live[slot] = true
		c.locator.note(rc, int(slot))
		return true
	}
	return false
}

// addToPartial is addCarefully for an agg.Combine. If its second function fails, the fault may be that of an earlier
// value, and only the key's stored value can show that. The task then fails, and the batch runs again uncombined.
func (c *combine) addToPartial(rc *rec, slot int) (ok bool, err error) {
	cause := catch(func() { err = c.table.add(slot, c.value) })
	if cause == nil {
		return err == nil && c.locator.accepts(rc, c.table.cells, slot), err
	}
	alone := c.g.a.newTable()
	failsAlone := catch(func() { err = alone.add(alone.cells.New(), c.value) }) != nil
	if failsAlone || asTransient(cause, c.step) != nil {
		rc.bad(c.step, cause)
		return false, nil
	}
	rc.fail(batch.NewError(batch.Permanent, batch.CodeUserError, c.step, cause,
		"fix the function; nothing of this batch was applied"))
	return false, nil
}

// addCarefully adds a boxed value to a slot, and restores the slot if it is a bad record. In that case it applies the
// bad-record policy and returns false with a nil error. It returns any other error to the caller.
func addCarefully(rc *rec, table boxedTable, l *locator, slot int, step string, box any) (ok bool, err error) {
	undoes := l.undoes(rc, step)
	if undoes {
		table.cells.Save(slot)
	}
	if rc.guard(step, func() { err = table.add(slot, box) }) {
		if !isBadRecord(err) {
			return err == nil, err
		}
		rc.bad(step, err)
	}
	if undoes {
		if cause := catch(func() { table.cells.Restore(slot) }); cause != nil {
			rc.fail(batch.NewError(batch.Permanent, batch.CodeUserError, step,
				fmt.Errorf("a value that was accepted fails when it is added again: %w", cause),
				"make the functions depend only on their arguments; nothing of this batch was applied"))
		}
	}
	return false, nil
}

func isBadRecord(err error) bool {
	var e *batch.Error
	return errors.As(err, &e) && e.Code == batch.CodeBadRecord
}

func (c *combine) fail(rc *rec, err error) {
	key := reflect.ValueOf(c.key.variable).Elem().Interface()
	code := batch.CodeUserError
	if e, ok := errors.AsType[*batch.Error](err); ok {
		code = e.Code
	}
	rc.fail(batch.NewError(batch.Permanent, code, "aggregate", fmt.Errorf("state %s, key %v: %w", c.name, key, err),
		"the state is as it was before this batch; use a wider type").At(rc.tc.Partition, rc.offset))
}

func (c *combine) encode(dst []byte, start int64) ([]byte, error) {
	g := c.g
	if c.slides != nil {
		dst = c.slides.AppendSpan(dst, sliding.Unpack(start))
	} else if g.windows != nil {
		dst = value.AppendKeyTime(dst, start)
		if w := g.windows.time; w.Slide != 0 {
			dst = value.AppendKeyTime(dst, w.End(start))
		}
	}
	return c.key.codec.Append(dst)
}

func (c *combine) flush(rc *rec) {
	c.account.Release()
	if c.timed {
		c.runs.End()
	}
	start := 0
	for slot, end := range c.ends {
		key := c.keys[start:end]
		start = end
		if !c.live[slot] {
			continue
		}
		cells := c.cells[:0]
		if c.timed {
			cells = c.runs.AppendSpan(cells, c.latest[slot])
		}
		c.cells = c.locator.appendDelta(rc, cells, c.table.cells, slot, key)
		if err := c.send(rc, key, c.cells); err != nil {
			rc.fail(batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "aggregate", err, "lower the batch's MaxRecords"))
			return
		}
	}
}

func (c *combine) send(rc *rec, key, cells []byte) error {
	if c.slides != nil {
		return c.slides.Send(key, cells)
	}
	return rc.send(c.index, key, cells)
}

// Total is the aggregate of one key's values in one batch.
type Total[K comparable, R any] struct {
	Key   K
	Value R
}

// BatchAggregate emits the aggregate of each key's values in each batch. It is Trident's aggregate. R is the
// aggregate's value (int64 for a count), or the struct of accumulators given to agg.Fields. If a downstream step fails
// on a row, that row is a bad record, which represents all records of its key in the batch.
func BatchAggregate[R any, K comparable, T any](g Grouped[K, T], name string, a agg.Aggregation[T]) Stream[Total[K, R]] {
	p := g.s.p
	grouped := aggregatorOf(g, "batch aggregate ", name, a)
	a = grouped.a.of.(agg.Aggregation[T])
	p.checkName("batch aggregate", name)
	if p.hasStage(name) {
		p.errorf("two batch aggregates are named %q", name)
	}
	out := Stream[Total[K, R]]{n: newNode[Total[K, R]](""), flow: &flow{p: p, sources: g.s.sources}}
	step := ""
	out.trail = g.s.trail.downstream(&step)
	out.trail.id = stepID{plan.VersionOfStep, name}
	if err := a.Err(); err != nil {
		p.errorf("batch aggregate %s: %w", name, err)
	}
	if g.windows != nil {
		p.errorf("batch aggregate %s: it can't be windowed", name)
	}
	if g.codec == nil {
		return out
	}
	written := cellWriters(cellTypes(grouped.a))
	if _, err := decoderOf[R](a.Columns(), written); err != nil {
		p.errorf("batch aggregate %s: %w", name, err)
		return out
	}
	p.noteCells("batch aggregate "+name, cellTypes(grouped.a))
	p.sendsCells(cellTypes(grouped.a))
	e := plan.NewExchange(name, a.Merge)
	own := p.customOf("aggregate "+name, a)
	if own != nil {
		e.Kind = &plan.Shuffle{Merge: custom.Concatenate}
		e.Custom = own
	}
	out.at = []*int{&e.Parallel}
	e.Next = func() plan.StageTask {
		dec, err := decoderOf[R](a.Columns(), written)
		if err != nil {
			panic(err) // the same call succeeded above
		}
		return &stageTask[K, R]{
			chains: chains{n: out.n}, name: name, key: g.codec,
			total: a.Update, custom: newCustomTotal(own), dec: dec,
		}
	}
	grouped.exchange(e)
	step = "batch aggregate " + aggregateNames(a.Columns()) + " by " + columnNames(g.codec.Columns())
	p.describe("  batch aggregate %s: %s", name, aggregateNames(a.Columns()))
	p.report.dependsOnBatches(&name, perBatch)
	return out
}

// stageTask emits the totals of one shard of a BatchAggregate.
type stageTask[K comparable, R any] struct {
	chains
	name   string
	key    *value.Codec[K]
	total  func(dst, old, delta []byte) ([]byte, error) // turns a merged delta into the cells of the total
	custom *customTotal                                 // replaces total, unless it is nil
	cells  []byte
	dec    func(cells []byte, dst *R) error
	row    int64
}

func (t *stageTask[K, R]) Begin(tc *plan.TaskContext) error {
	tc.Careful = true // there is no source record here, so a panic is attributed to its step and key
	tc.Partition = batch.Partition{Source: t.name, Number: int32(tc.Shard)}
	t.row = 0
	return t.start(tc)
}

func (t *stageTask[K, R]) Row(key, delta []byte) error {
	var v Total[K, R]
	var err error
	if t.custom != nil {
		t.cells = t.custom.of(&t.rc, key, delta)
		if t.cells == nil {
			return t.rc.err
		}
	} else if t.cells, err = t.total(t.cells[:0], nil, delta); err != nil {
		return fmt.Errorf("%s, key %s: %w", t.name, value.KeyText(key), err)
	}
	if v.Key, err = t.key.Decode(key); err == nil {
		err = t.dec(t.cells, &v.Value)
	}
	if err != nil {
		return batch.NewError(batch.Permanent, batch.CodeInternal, t.name, fmt.Errorf("key %s: %w", value.KeyText(key), err), "")
	}
	t.rc.key = key
	t.rc.offset = t.row
	t.rc.time = txstate.NoTime
	t.row++
	forward(&t.chains, v)
	return t.rc.err
}

func (t *stageTask[K, R]) End() error { return t.finish() }

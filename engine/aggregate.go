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
	p := g.s.p
	a = watchedAggregation(p, new("aggregate "+name), a)
	for _, o := range to {
		WriteThrough(p, name, o)
	}
	s := &State[K]{stateRows: stateRows{p: p, name: name, sources: g.s.sources, timed: g.s.timed, trail: g.s.trail}, key: g.codec}
	if g.windows != nil && g.windows.late.from == nil {
		g.windows.late.from = &s.stateRows
	}
	p.addState(name)
	if err := a.Err(); err != nil {
		p.errorf("state %s: %w", name, err)
	}
	if g.codec == nil {
		return s
	}
	windows := g.windows.settings()
	if windows != nil {
		windows = new(*windows) // the aggregates of a group can get different retentions
	}
	lists := !a.Exact() && a.Err() == nil && !aggcell.HasCombine(a.Columns()) && aggcell.HasLists(zero(a))
	mergeable := a.Exact() || lists && aggcell.Appendable(zero(a))
	e := aggregate.Persistent{
		Aggregate: keyedwindow.Aggregate{Merge: a.Merge, Update: a.Update, Lists: lists, Custom: p.customOf("aggregate "+name, a)},
		State:     name, Key: g.codec.Columns(), Values: a.Columns(), Windows: windows,
		Zero: func() []byte { return zero(a) }, Mergeable: mergeable, Appends: lists,
		HidesOpen: p.checkHidden(name, windows, a.Columns()),
		Step:      name, Late: func() aggregate.LateRows { return g.windows.late.handling(&s.stateRows) },
	}.Exchange(name)
	if windows == nil {
		e.Deletable = &plan.Deletable{State: name}
	} else if !g.windows.hasRetention {
		p.openRetentions = append(p.openRetentions, openRetention{e, windows})
	}
	s.exchange = e
	p.orderOf(e).Emits = windows.ClosingOrder()
	p.noteCells("state "+name, cellTypes(a))
	p.storesCells(e, reflect.TypeFor[K](), cellTypes(a))
	p.report.aggregate(name, g.s.trail, windows, a.Columns())
	if windows.ByEventTime() {
		p.timed[e.OwnState()] = g.s.sources
	}
	if windows.Keyed() {
		s.keyed = &windows.Shape
		g.sendEach(name, a, e)
		for _, st := range []string{name, e.OwnState().Schema.Name} {
			p.define(g.s.trail, st, "group", "window "+windows.Shape.String(), "aggregate")
		}
	} else {
		if e.Rows().HidesOpen {
			g.addSlides(e.Rows())
		}
		g.exchange(name, a, e)
		p.define(g.s.trail, name, "group", "aggregate")
	}
	p.describe("  state %s: %s by %s", name, aggregateNames(a.Columns()), columnNames(e.Rows().Schema.Key))
	return s
}

// zero returns the encoded cells of an aggregate to which no value has been added.
func zero[T any](a agg.Aggregation[T]) []byte {
	t := a.NewTable()
	return t.Append(nil, t.New())
}

func aggregateNames(cols []state.Column) string { return plantext.Measures(cols) }

// exchange adds e to the pipeline. It gives each task of the stream a combine, which aggregates the task's values by
// key before it sends them to e.
func (g Grouped[K, T]) exchange(name string, a agg.Aggregation[T], e *plan.Exchange) {
	p := g.s.p
	index := len(p.exchanges)
	p.exchanges = append(p.exchanges, e)
	e.KeyColumns = g.codec.Columns()
	if len(e.KeyColumns) == 0 {
		p.onOneSlot(e)
	}
	p.orderOf(e).Needs = aggregateNeeds(a.Columns(), nil)
	attachExchange(g.s, index, func(b *builder) push[T] {
		c := &combine[K, T]{g: g, name: name, index: index, table: a.NewTable(), newTable: a.NewTable, slots: map[groupKey[K]]int32{}, careful: b.careful, p: p}
		if timedDeltas(e) {
			if op, ok := e.NewOperator().(*ttl.Operator); ok {
				c.timed, c.ttl = true, op.TTL
			}
		}
		c.step = "aggregate " + name
		c.canUncombine = e.Custom != nil && e.Custom.CombinesIn(c.step)
		c.locator = newLocator(c.step, a, c.timed)
		c.lists = a.Err() == nil && !aggcell.HasCombine(a.Columns()) && aggcell.HasLists(zero(a))
		c.canFlushEarly = !c.timed && (a.Exact() || c.lists && aggcell.Appendable(zero(a)))
		c.content = spill.Content{Op: "aggregate", What: "the groups of " + name + " in one partition", Remedy: phrase.Plain("lower the batch's MaxRecords")}
		if w := g.windows; w != nil && w.late.n != nil && w.late.from.exchange == e {
			c.late = w.late.n.build(b)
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
			return func(rc *rec, v T) {
				c.addToOpenWindows(rc, v)
				c.endValue(rc)
			}
		}
		return c.addWindowed
	})
}

// groupKey identifies a group of values in a combine. With windows, start is the start of the window. If open windows
// are hidden, it is the packed sliding.Span of the values. With a TTL in event time, start numbers a run of values during
// which the key cannot expire (see ttl.Runs). Otherwise it is 0.
type groupKey[K comparable] struct {
	start int64
	key   K
}

// combine pre-aggregates the values that one task sends to an exchange, like a combiner in MapReduce. It keeps the
// partial aggregate of each group in a numbered slot of its table. When the task ends, it sends each partial aggregate
// to the exchange as a delta.
type combine[K comparable, T any] struct {
	g       Grouped[K, T]
	name    string
	step    string
	index   int
	p       *Pipeline
	careful bool
	// uncombined makes the task send each value at once, as a delta of its own.
	uncombined bool
	// canUncombine says that a failure of combined values makes the batch run again with uncombined set.
	canUncombine bool

	table    agg.Table[T]
	newTable func() agg.Table[T]
	locator  *locator
	slots    map[groupKey[K]]int32
	texts    keytable.Table // replaces slots for plain string keys, without windows or event-time TTL
	keys     []byte         // the encoded keys, concatenated
	ends     []int          // by slot: where its key ends in keys
	live     []bool         // by slot: whether a value has been added; false only after a failure
	cells    []byte

	combineMemory

	timed  bool      // the state has a TTL in event time, so each delta begins with its values' times
	latest ttl.Times // by slot: the event times of the group's values, if timed is set
	ttl    int64
	runs   ttl.Runs
	runKey []byte

	// The remaining fields are used only with windows.
	mark   plan.Watermark // rows of the windows that this watermark has closed are late
	late   push[T]        // receives late rows; if nil, they are rejected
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
func (c *combine[K, T]) checkMemory(rc *rec) {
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
	if table, ok := c.table.(aggport.Undoing); ok {
		size += table.UndoBytes()
	}
	if !c.canFlushEarly {
		if err := c.account.Pin(size, &c.content); err != nil {
			rc.fail(err)
		}
	} else if c.account.Over(size) {
		c.flush(rc)
		c.table = c.newTable()
		c.slots = map[groupKey[K]]int32{}
		c.texts = keytable.Table{}
		c.keys = nil
		c.ends = nil
		c.live = nil
		c.reset(rc)
	}
}

// slotBytes returns the size of a slot's cells, or 0 for a user's accumulator that cannot be stored at present.
func (c *combine[K, T]) slotBytes(slot int) int {
	switch {
	case c.locator == nil:
		c.cells = c.table.Append(c.cells[:0], slot)
		return len(c.cells)
	case c.locator.encode(c.table, slot) == nil:
		return len(c.locator.cells)
	}
	return 0
}

func (c *combine[K, T]) reset(rc *rec) {
	c.uncombined = c.p.exchanges[c.index].Ordered || slices.Contains(rc.tc.Uncombined, c.step)
	if c.uncombined { // clearing the tables of a combined batch for each value would be slow
		c.slots = map[groupKey[K]]int32{}
		c.texts = keytable.Table{}
	}
	if c.g.windows != nil {
		c.mark = rc.tc.Watermark(c.p.exchanges[c.index].OwnState().TimeSources)
	}
	if c.slides != nil {
		c.slides.Begin(rc.tc)
	}
	c.clear(rc)
}

// clear removes all groups.
func (c *combine[K, T]) clear(rc *rec) {
	c.account = rc.tc.Space.Account()
	c.added = 0
	c.sampledAt = 0
	c.table.Reset()
	c.locator.reset()
	clear(c.slots)
	c.texts.Reset()
	c.keys = c.keys[:0]
	c.ends = c.ends[:0]
	c.live = c.live[:0]
	c.latest = c.latest[:0]
	if c.timed {
		c.runs.Reset(rc.tc, c.ttl)
	}
}

func (c *combine[K, T]) addWindowed(rc *rec, v T) {
	w := c.g.windows.time
	start := window.Start(rc.time, w.Size, w.Offset)
	if c.mark.Closed(w.End(start)) && rc.canBeLate() {
		c.tooLate(rc, v, start)
		return
	}
	c.put(rc, start, v)
	c.endValue(rc)
}

func (c *combine[K, T]) add(rc *rec, v T) {
	c.put(rc, 0, v)
	c.endValue(rc)
}

// endValue is called after a value has been added to all its groups.
func (c *combine[K, T]) endValue(rc *rec) {
	if c.uncombined {
		c.sendValue(rc)
	}
}

func (c *combine[K, T]) sendValue(rc *rec) {
	c.flush(rc)
	c.clear(rc)
}

// put adds a value to its group in the window that begins at start, and reports whether it succeeded.
func (c *combine[K, T]) put(rc *rec, start int64, v T) bool {
	c.added++
	if c.added%checkEvery == 0 && rc.tc.Space != nil {
		c.checkMemory(rc)
		if c.timed {
			rc.fail(c.runs.Check())
		}
	}
	k := groupKey[K]{start: start}
	if !c.careful {
		k.key = (*c.g.key)(v)
	} else if !rc.guard("group by", func() { k.key = (*c.g.key)(v) }) {
		return false
	}
	if c.timed {
		c.runKey, _ = c.encode(c.runKey[:0], k) // the key is encoded again below, which reports any error
		k.start = int64(c.runs.Of(c.runKey, rc.time))
	}
	var slot int32
	var known bool
	text, byText := any(&k.key).(*string)
	byText = byText && c.g.windows == nil && !c.timed
	if byText {
		// texts numbers its keys from 0, as the table numbers its slots. The two stay in step, because encoding a
		// string cannot fail and so each new key gets a slot below.
		slot = c.texts.Number(mem.Bytes(*text))
		known = int(slot) < len(c.ends)
	} else {
		slot, known = c.slots[k]
	}
	if !known {
		keys, err := c.encode(c.keys, k)
		if err != nil {
			rc.bad("group by", err)
			return false
		}
		slot = int32(c.table.New())
		if !byText {
			c.slots[k] = slot
		}
		c.ends = append(c.ends, len(keys))
		c.keys = keys
		c.live = append(c.live, false)
	}
	if rc.tc.Keys.Skip(c.index, 1) == 0 {
		rc.tc.Keys.Take(c.index, c.groupKeyOf(int(slot)))
	}
	if c.careful || c.uncombined && c.canUncombine {
		ok := c.addCarefully(rc, k, slot, v)
		switch {
		case c.timed && ok:
			c.latest.Note(int(slot), rc.time)
		case c.timed:
			c.runs.Undo()
		}
		return ok
	}
	if err := c.table.Add(int(slot), v); err != nil {
		if isBadRecord(err) && rc.tc.OnBad != plan.Stop {
			panic(err) // reruns the task in careful mode, which can undo a partial Add
		}
		c.fail(rc, k, err)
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
func (c *combine[K, T]) groupKeyOf(slot int) []byte {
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

func (c *combine[K, T]) addCarefully(rc *rec, k groupKey[K], slot int32, v T) bool {
	var ok bool
	var err error
	if c.canUncombine {
		ok, err = c.addToPartial(rc, int(slot), v)
	} else {
		ok, err = addCarefully(rc, c.table, c.locator, int(slot), c.step, v)
	}
	switch {
	case err != nil:
		c.fail(rc, k, err)
	case ok:
		c.live[slot] = true
		c.locator.note(rc, int(slot))
		return true
	}
	return false
}

// addToPartial is addCarefully for an agg.Combine. If its second function fails, the fault may be that of an earlier
// value, and only the key's stored value can show that. The task then fails, and the batch runs again uncombined.
func (c *combine[K, T]) addToPartial(rc *rec, slot int, v T) (ok bool, err error) {
	cause := catch(func() { err = c.table.Add(slot, v) })
	if cause == nil {
		return err == nil && c.locator.accepts(rc, c.table, slot), err
	}
	alone := c.newTable()
	failsAlone := catch(func() { err = alone.Add(alone.New(), v) }) != nil
	if failsAlone || asTransient(cause, c.step) != nil {
		rc.bad(c.step, cause)
		return false, nil
	}
	rc.fail(batch.NewError(batch.Permanent, batch.CodeUserError, c.step, cause,
		"fix the function; nothing of this batch was applied"))
	return false, nil
}

// addCarefully adds v to a slot, and restores the slot if v turns out to be a bad record. In that case it applies the
// bad-record policy and returns false with a nil error. It returns any other error to the caller.
func addCarefully[T any](rc *rec, table agg.Table[T], l *locator, slot int, step string, v T) (ok bool, err error) {
	undoes := l.undoes(rc, step)
	if undoes {
		table.Save(slot)
	}
	if rc.guard(step, func() { err = table.Add(slot, v) }) {
		if !isBadRecord(err) {
			return err == nil, err
		}
		rc.bad(step, err)
	}
	if undoes {
		if cause := catch(func() { table.Restore(slot) }); cause != nil {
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

func (c *combine[K, T]) fail(rc *rec, k groupKey[K], err error) {
	code := batch.CodeUserError
	if e, ok := errors.AsType[*batch.Error](err); ok {
		code = e.Code
	}
	rc.fail(batch.NewError(batch.Permanent, code, "aggregate", fmt.Errorf("state %s, key %v: %w", c.name, k.key, err),
		"the state is as it was before this batch; use a wider type").At(rc.tc.Partition, rc.offset))
}

func (c *combine[K, T]) encode(dst []byte, k groupKey[K]) ([]byte, error) {
	g := &c.g
	if c.slides != nil {
		dst = c.slides.AppendSpan(dst, sliding.Unpack(k.start))
	} else if g.windows != nil {
		dst = value.AppendKeyTime(dst, k.start)
		if w := g.windows.time; w.Slide != 0 {
			dst = value.AppendKeyTime(dst, w.End(k.start))
		}
	}
	return g.codec.Encode(dst, k.key)
}

func (c *combine[K, T]) flush(rc *rec) {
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
		c.cells = c.locator.appendDelta(rc, cells, c.table, slot, key)
		if err := c.send(rc, key, c.cells); err != nil {
			rc.fail(batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "aggregate", err, "lower the batch's MaxRecords"))
			return
		}
	}
}

func (c *combine[K, T]) send(rc *rec, key, cells []byte) error {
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
	a = watchedAggregation(p, new("batch aggregate "+name), a)
	p.checkName("batch aggregate", name)
	if p.hasStage(name) {
		p.errorf("two batch aggregates are named %q", name)
	}
	out := Stream[Total[K, R]]{n: &node[Total[K, R]]{}, flow: &flow{p: p, sources: g.s.sources}}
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
	written := cellWriters(cellTypes(a))
	if _, err := decoderOf[R](a.Columns(), written); err != nil {
		p.errorf("batch aggregate %s: %w", name, err)
		return out
	}
	p.noteCells("batch aggregate "+name, cellTypes(a))
	p.sendsCells(cellTypes(a))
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
			chains: chains[Total[K, R]]{n: out.n}, name: name, key: g.codec,
			total: a.Update, custom: newCustomTotal(own), dec: dec,
		}
	}
	g.exchange(name, a, e)
	step = "batch aggregate " + aggregateNames(a.Columns()) + " by " + columnNames(g.codec.Columns())
	p.describe("  batch aggregate %s: %s", name, aggregateNames(a.Columns()))
	p.report.dependsOnBatches(&name, perBatch)
	return out
}

// stageTask emits the totals of one shard of a BatchAggregate.
type stageTask[K comparable, R any] struct {
	chains[Total[K, R]]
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
	t.forward(v)
	return t.rc.err
}

func (t *stageTask[K, R]) End() error { return t.finish() }

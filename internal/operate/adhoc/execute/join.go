package execute

import (
	"errors"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// join streams its left side through a hash table of its right side.
//
// If the right side can be read by its key, the table has only the rows that the current left block needs. That is the
// cheaper way for a few rows, but not for many, and there are no statistics. So whenever the lookups have cost four
// times as much as at the last attempt, the join tries to read the whole right side for that cost.
type join struct {
	*frame // of the pairs
	run    *run
	kind   algebra.Kind
	// keepsOrder forbids spilling.
	keepsOrder, nullsMatch bool
	// reloads says that the right rows may differ each time that the join is read.
	reloads    bool
	conditions *step

	left, lookup *side        // lookup is nil if the right side cannot be read by its key
	whole        func() *side // builds the operators of all right rows on first use
	seek         seek
	access       *access // of lookup

	// These last until the end of a run, in which the join may be read many times.
	table              hashTable
	complete           bool // table or spilled has all right rows
	spilled            *spilledJoin
	spent, nextAttempt int

	emit            consumer
	keyData, row    []byte
	keyEnds         []int
	keys            [][]byte // of the selected left rows; nil if it matches nothing
	distinct        keytable.Table
	from            []*vec.Column // the left columns that are being probed
	matched         []bool        // by row of from
	lefts, rights   []int32       // of the pairs; -1 for none
	toLeft, toRight []*vec.Column
	errFull         error
	// scratch is for the copies of the widest row, and for spilling. block is for the keys and the pairs.
	scratch, block account
	widest         int

	// Consecutive pairs with the same right row share it, because it may hold a long list.
	rightRows    [][]byte
	rightBytes   int
	rightColumns []*vec.Column // of rightRows
	rightPlaces  []int32       // of each pair, in rightRows
	nulls        []byte        // the right row that stands for none
}

// firstAttempt is the work of lookups at which a join first tries to read its whole right side.
const firstAttempt = 2 * seekInAll

// side is an input of a join or of a recursion.
type side struct {
	*rows
	keys, carried []*vec.Column
}

func (c *compiler) join(n *node, need []id, w want) *rows {
	j := &join{
		run: c.run, kind: n.Kind, nullsMatch: n.NullsMatch, errFull: errors.New("the right side does not fit in memory"),
		table: hashTable{account: c.account()}, scratch: c.account(), block: c.account(), keyData: []byte{},
		reloads: changesByRound(n.In[1]),
	}
	read := algebra.ColumnsOf(n.Exprs...)
	carried := [2][]id{among(n.In[0], need, read), among(n.In[1], need, read)}
	build := func(i int, w want) *side {
		in := c.build(n.In[i], among(n.In[i], carried[i], n.Columns[i]), w)
		return &side{in, in.all(n.Columns[i]), in.all(carried[i])}
	}
	w = c.below(n, w)
	j.left = build(0, w)
	j.keepsOrder, j.seek.columns = j.left.sorted > 0, j.left.keys
	var whole *side
	if a := c.lookupOf(n, 1); a != nil {
		j.access = a
		j.lookup = build(1, want{keys: n.Columns[1], seek: &j.seek})
	} else {
		whole = build(1, want{})
	}
	j.whole = func() *side {
		if whole == nil {
			c.building.Lock()
			defer c.building.Unlock()
			whole = build(1, want{})
		}
		return whole
	}
	j.frame, j.toLeft = newFrame(n.In[0], carried[0])
	for _, column := range carried[1] {
		j.columns[column] = newColumn(n.In[1].Column(column).Type)
		j.rightColumns = append(j.rightColumns, newColumn(j.columns[column].Type))
		j.nulls = value.AppendBinary(j.nulls, value.NullValue())
	}
	j.toRight, j.conditions = j.all(carried[1]), c.newStep(j.frame, n.Exprs, true)
	c.run.resets = append(c.run.resets, j.reset)
	return &rows{frame: j.frame, run: j.read, sorted: j.left.sorted}
}

func (j *join) reset() {
	j.table.clear()
	j.complete = false
	j.spilled = nil
	j.spent = 0
	j.nextAttempt = 0
}

func (j *join) read(emit consumer) error {
	j.emit = emit
	j.clearPairs()
	if j.reloads {
		j.reset()
	}
	if j.spilled != nil {
		j.spilled.left = nil
	}
	if j.kind == algebra.Full {
		if err := j.loadWhole(true); err != nil {
			return err
		}
	}
	if err := j.left.run(j.addLeft); err != nil {
		return err
	}
	if j.spilled != nil {
		return j.joinSpilled()
	}
	return j.emitUnmatchedRights()
}

// addLeft joins a block of the left side, in pieces whose keys take little memory.
func (j *join) addLeft(sel []int32) error {
	if err := j.pinRows(widest(sel, j.left.keys)); err != nil {
		return err
	}
	for len(sel) > 0 {
		piece := j.encodeKeys(sel)
		sel = sel[len(piece):]
		var err error
		if !j.complete {
			err = j.fetch(piece)
		}
		switch {
		case err != nil:
		case j.spilled != nil:
			err = j.spillLeft(piece)
		default:
			j.from, j.matched = j.left.carried, vec.Extend(j.matched[:0], j.left.n)
			if err = j.probe(piece); err == nil {
				err = j.finish(piece)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// pinRows reserves the memory for copying rows of up to the given width. A row is encoded, and then added to the table or
// to the buffer of a spilled side, which is copied once more when it is written.
func (j *join) pinRows(width int) error {
	j.widest = max(j.widest, width)
	size := 2 * j.widest
	if j.spilled != nil {
		size = 4*j.widest + 2*j.run.space().Piece()
	}
	return j.scratch.pin(size, "a row that it joins")
}

// encodeKeys sets j.keys for the first of some left rows, and returns those.
func (j *join) encodeKeys(sel []int32) []int32 {
	j.keyData, j.keyEnds = j.keyData[:0], j.keyEnds[:0]
	for len(j.keyEnds) < len(sel) && len(j.keyData) < j.run.blockBytes {
		j.keyData = appendKey(j.keyData, j.left.keys, sel[len(j.keyEnds)])
		j.keyEnds = append(j.keyEnds, len(j.keyData))
	}
	j.keys = cut(j.keys[:0], j.keyData, j.keyEnds)
	for k := range j.keys {
		if j.matchesNothing(j.left.keys, sel[k]) {
			j.keys[k] = nil
		}
	}
	return sel[:len(j.keys)]
}

func (j *join) matchesNothing(key []*vec.Column, i int32) bool {
	return !j.nullsMatch && slices.ContainsFunc(key, func(c *vec.Column) bool { return c.IsNull(int(i)) })
}

// fetch loads the right rows that some left rows can match, or else all.
func (j *join) fetch(sel []int32) error {
	if j.lookup == nil {
		return j.loadWhole(true)
	}
	j.distinct.Reset()
	j.seek.rows = j.seek.rows[:0]
	for k, key := range j.keys {
		if key != nil && int(j.distinct.Number(key)) == len(j.seek.rows) {
			j.seek.rows = append(j.seek.rows, sel[k])
		}
	}
	j.spent += j.access.requestWork() + len(j.seek.rows)*j.access.seekWork()
	if j.spent >= max(j.nextAttempt, firstAttempt) {
		if err := j.attemptWhole(); err != nil || j.complete {
			return err
		}
	}
	if err := j.load(j.lookup, false); !errors.Is(err, j.errFull) {
		return err
	}
	return j.loadWhole(true)
}

// attemptWhole loads all right rows if they fit in memory, and cost no more than the lookups so far.
func (j *join) attemptWhole() error {
	r, outer := j.run, j.run.allowance
	r.allowance, j.nextAttempt = min(outer, r.work+j.spent), 4*j.spent
	err := j.loadWhole(false)
	r.allowance = outer
	switch {
	case errors.Is(err, j.errFull):
		j.nextAttempt = math.MaxInt
	case !errors.Is(err, errAllowance) || r.work >= outer:
		return err
	}
	return nil
}

func (j *join) loadWhole(maySpill bool) error {
	whole := j.whole()
	if err := j.run.computeArguments(); err != nil {
		return err
	}
	err := j.load(whole, maySpill)
	j.complete = err == nil
	if err != nil {
		j.spilled = nil
	}
	return err
}

// load fills the table from a side. If that does not fit, it spills, or else fails with j.errFull.
func (j *join) load(right *side, maySpill bool) error {
	j.table.clear()
	j.spilled = nil
	return right.run(func(sel []int32) error {
		if err := j.pinRows(widest(sel, right.keys, right.carried)); err != nil {
			return err
		}
		for _, i := range sel {
			alone := j.matchesNothing(right.keys, i)
			if alone && j.kind != algebra.Full {
				continue
			}
			j.row = appendKey(j.row[:0], right.keys, i)
			length := len(j.row)
			j.row = vec.AppendRow(j.row, right.carried, int(i))
			if j.spilled != nil {
				j.spilled.right.add(j.row[:length], j.row[length:], alone)
				continue
			}
			j.table.add(j.row[:length], j.row[length:], alone)
			switch size := j.table.size(); {
			case j.keepsOrder && right == j.lookup:
				if err := j.table.pin(size, "a block of joined rows"); err != nil {
					return err
				}
			case j.table.fits(size):
			case maySpill:
				if err := j.spillTable(); err != nil {
					return err
				}
			default:
				j.dropTable()
				return j.errFull
			}
		}
		if err := j.run.spilled.Err(); err != nil {
			return err
		}
		return j.run.progress(len(sel))
	})
}

// probe emits the pairs of some rows of j.from, whose keys are j.keys, and notes which of them have a match.
func (j *join) probe(sel []int32) error {
	plain := len(j.conditions.evaluators) == 0
	// Where it is known at once that a row has no match, it keeps its place among the others.
	pads := plain && j.spilled == nil && (j.kind == algebra.Left || j.kind == algebra.Full)
	for k, i := range sel {
		right := j.table.find(j.keys[k])
		if plain && !j.kind.Pairs() {
			j.matched[i] = j.matched[i] || right >= 0
			continue
		}
		if pads && right < 0 {
			if err := j.pair(i, -1, j.test); err != nil {
				return err
			}
		}
		for ; right >= 0 && (j.kind.Pairs() || !j.matched[i]); right = j.table.rows[right].next {
			if err := j.pair(i, right, j.test); err != nil {
				return err
			}
		}
	}
	if err := j.run.progress(len(sel)); err != nil {
		return err
	}
	return j.flush(j.test)
}

// finish emits those of some left rows that the join has without a right row.
func (j *join) finish(sel []int32) error {
	if j.kind == algebra.Inner {
		return nil
	}
	for _, i := range sel {
		if j.matched[i] == (j.kind == algebra.Semi) {
			if err := j.pair(i, -1, j.emit); err != nil {
				return err
			}
		}
	}
	return j.flush(j.emit)
}

func (j *join) emitUnmatchedRights() error {
	if j.kind != algebra.Full {
		return nil
	}
	j.from = nil
	for right, row := range j.table.rows {
		if !row.matched {
			if err := j.pair(-1, int32(right), j.emit); err != nil {
				return err
			}
		}
	}
	return j.flush(j.emit)
}

// pair adds a row to the block, and passes that to take when it is full.
func (j *join) pair(left, right int32, take consumer) error {
	if n := len(j.rights); n == 0 || j.rights[n-1] != right {
		row := j.nulls
		if right >= 0 {
			row = j.table.row(right)
		}
		j.rightRows = append(j.rightRows, row)
		j.rightBytes += len(row)
	}
	j.lefts = append(j.lefts, left)
	j.rights = append(j.rights, right)
	j.rightPlaces = append(j.rightPlaces, int32(len(j.rightRows)-1))
	if len(j.lefts) < j.run.blockRows && (j.rightBytes < j.run.blockBytes || len(j.rightRows) == 1) {
		return nil
	}
	return j.flush(take)
}

func (j *join) clearPairs() {
	j.lefts, j.rights = j.lefts[:0], j.rights[:0]
	j.rightRows = j.rightRows[:0]
	j.rightPlaces = j.rightPlaces[:0]
	j.rightBytes = 0
}

func (j *join) flush(take consumer) error {
	if len(j.lefts) == 0 {
		return nil
	}
	defer j.clearPairs()
	j.n = len(j.lefts)
	for k, c := range j.toLeft {
		if j.from == nil {
			*c = *newColumn(c.Type) // it may share the elements of lists
			c.Reset(c.Type, j.n)
			c.AllNull()
		} else {
			c.Share(j.from[k], j.lefts)
		}
	}
	if err := decodeRows(j.rightColumns, j.rightRows); err != nil {
		return err
	}
	size := blockSize(j.n, len(j.toLeft)+2*len(j.toRight), len(j.keyData)) + elementBytes(j.rightColumns)
	if err := j.block.pin(size, aBlock); err != nil {
		return err
	}
	for k, c := range j.toRight {
		c.Share(j.rightColumns[k], j.rightPlaces)
	}
	if err := j.run.progress(j.n + j.rightBytes/bytesPerWork); err != nil {
		return err
	}
	return take(allRows[:j.n])
}

// test applies the conditions to a block of pairs.
func (j *join) test(sel []int32) error {
	if len(j.conditions.evaluators) == 0 {
		return j.accept(sel)
	}
	return j.conditions.apply(sel, j.accept)
}

func (j *join) accept(sel []int32) error {
	for _, i := range sel {
		j.matched[j.lefts[i]] = true
		if right := j.rights[i]; right >= 0 {
			j.table.rows[right].matched = true
		}
	}
	if !j.kind.Pairs() {
		return nil
	}
	return j.emit(sel)
}

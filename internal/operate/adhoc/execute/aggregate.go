package execute

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/accum"
)

// call is a call of an aggregate function over the columns of a frame.
type call struct {
	aggfunc.Call
	arg, by *vec.Column // nil if it has fewer arguments
}

// calls returns the rows of an operator with the arguments of a node's calls.
func (c *compiler) calls(n *node, in *rows) (_ *rows, all []call) {
	s, columns := c.projection(in.frame, n.Expressions())
	for _, written := range n.Calls {
		var args [2]*vec.Column
		columns = columns[copy(args[:], columns[:len(written.Args)]):]
		fn := aggfunc.Call{Func: aggfunc.Named(written.Fn), Type: kindOf(args[0]).String(), Param: written.Param, Args: len(written.Args)}
		all = append(all, call{fn, args[0], args[1]})
	}
	return s.after(in), all
}

func argumentsOf(calls []call) (all []*vec.Column) {
	for _, c := range calls {
		all = append(all, c.arg, c.by)
	}
	return slices.DeleteFunc(all, func(c *vec.Column) bool { return c == nil })
}

func kindOf(c *vec.Column) vec.Kind {
	if c == nil {
		return vec.Null
	}
	return c.Type.Kind
}

// needsValues reports whether the function needs all values of a group, in order, instead of an accumulator.
func (c *call) needsValues() bool {
	return c.Func == aggfunc.CountDistinct || c.Func == aggfunc.CollectBy
}

// The tags of an aggregate's sorted entries. The key of each begins with that of its group, and then has the tag.
const (
	tagCells = iota // the cells of all accumulators
	tagValue        // a value of a call that needsValues. The key continues with the call's number and the value's order
)

// aggregate groups rows in a hash table. When that is full, it moves the groups to a sorter, and merges their cells
// afterwards. The values of the calls that need all of them also go through the sorter.
type aggregate struct {
	in           *rows
	keys         []*vec.Column
	total        bool
	calls        []call
	arguments    []*vec.Column   // of the calls
	accumulators []accum.Grouped // of the calls that have one

	table   keytable.Table
	memory  account
	scratch account // of data and current, and of the rows that the table takes before it spills
	size    int     // of the keys
	widest  int     // the most bytes that the accumulators keep of one row
	sorter  *sorter
	sorts   bool           // the sorter has entries
	recent  keytable.Table // the entries of count_distinct in the current block
	data    []byte
	ends    []int
	groups  []int32
	out     *buffer
	current group
}

// group is the one whose result is being made.
type group struct {
	key, cells, merged []byte
	results            []value.Value
	distinct           []int64         // by call
	lists              [][]value.Value // by call
	previous           []byte          // the key of the last entry
	listBytes          int
	memory             account
}

func (c *compiler) aggregate(n *node, w want) *rows {
	a := &aggregate{total: n.Total, memory: c.account(), scratch: c.account(), sorter: c.newSorter()}
	if extreme, ok := wantedForExtreme(n); ok {
		a.in, a.calls = c.calls(n, untilValue(c.build(n.In[0], n.Uses(), extreme), extreme.order[0].Column))
	} else {
		a.in, a.calls = c.calls(n, c.input(n, nil, w))
	}
	a.arguments = argumentsOf(a.calls)
	keys := algebra.Distinct(n.Keys...)
	a.keys, a.out = a.in.all(keys), c.newBuffer(n, slices.Concat(keys, algebra.IDs(n.Into)))
	a.current = group{distinct: make([]int64, len(a.calls)), lists: make([][]value.Value, len(a.calls)), memory: a.memory}
	a.newAccumulators()
	return &rows{frame: a.out.frame, run: a.run}
}

// wantedForExtreme returns the order in which the first value is the result, if an aggregate is only the min or the max
// of a column.
func wantedForExtreme(n *node) (_ want, ok bool) {
	if !n.Total || len(n.Calls) != 1 || len(n.Calls[0].Args) != 1 {
		return want{}, false
	}
	column, collation := sqlfunc.AsOrderedText(n.Calls[0].Args[0])
	if column.Op != scalar.Column {
		return want{}, false
	}
	fn := aggfunc.Named(n.Calls[0].Fn)
	w := want{order: []algebra.Sort{{Column: column.Column, Descending: fn == aggfunc.Max}}, collation: collation, limited: true}
	if fn == aggfunc.Min { // the order begins with the nulls, but they may be anywhere
		w.terms = []*expr{sqlfunc.NotNull(column)}
	}
	return w, fn == aggfunc.Min || fn == aggfunc.Max
}

// untilValue ends rows that are sorted by a column after the first block that has a value in it.
func untilValue(in *rows, c id) *rows {
	if in.sorted == 0 {
		return in
	}
	column, errFound := in.columns[c], errors.New("the first value has been found")
	return &rows{frame: in.frame, run: func(emit consumer) error {
		err := in.run(func(sel []int32) error {
			if err := emit(sel); err != nil || !slices.ContainsFunc(sel, func(i int32) bool { return !column.IsNull(int(i)) }) {
				return err
			}
			return errFound
		})
		if errors.Is(err, errFound) {
			return nil
		}
		return err
	}}
}

func (a *aggregate) newAccumulators() {
	a.accumulators = nil
	for _, c := range a.calls {
		if !c.needsValues() {
			a.accumulators = append(a.accumulators, accum.NewGrouped(c.Call, kindOf(c.arg), kindOf(c.by)))
		}
	}
}

func (a *aggregate) clear() {
	outgrown := a.size+a.widest > smallBuffer // it may have failed to reserve that
	a.size, a.widest = 0, 0
	if a.memory.release() || outgrown {
		a.table = keytable.Table{}
		a.newAccumulators()
	}
	a.table.Reset()
	for _, acc := range a.accumulators {
		acc.Reset()
	}
}

func (a *aggregate) run(emit consumer) error {
	a.sorts = false
	a.sorter.reset(keepAll)
	a.out.reset()
	a.current.begin(nil)
	defer a.sorter.clear()
	defer a.clear()
	if a.total {
		a.table.Number(nil)
		for _, acc := range a.accumulators {
			acc.Grow(1)
		}
	}
	if err := a.in.run(a.add); err != nil {
		return err
	}
	if a.sorts {
		return a.merge(emit)
	}
	for g := range a.table.Len() {
		a.current.begin(a.table.Key(g))
		a.current.cells = a.appendCells(a.current.cells, g)
		if err := a.finish(emit); err != nil {
			return err
		}
	}
	return a.out.flush(emit)
}

// add takes a block in pieces of bounded size, because the table can spill only between them.
func (a *aggregate) add(sel []int32) error {
	const copies = 3
	width := max(widest(sel, a.keys, a.arguments), 1)
	n := max(min(a.out.run.blockBytes/width, len(sel)), 1)
	if err := a.scratch.pin((n+copies-1)*width, "a row that it groups"); err != nil {
		return err
	}
	for piece := range slices.Chunk(sel, n) {
		if err := a.addPiece(piece); err != nil {
			return err
		}
	}
	return nil
}

func (a *aggregate) addPiece(sel []int32) error {
	a.number(sel)
	accumulators, width := a.accumulators, 0
	for k := range a.calls {
		c := &a.calls[k]
		if c.needsValues() {
			if err := a.addValues(k, sel); err != nil {
				return err
			}
			continue
		}
		accumulators[0].Grow(a.table.Len())
		if _, err := accumulators[0].Add(c.arg, c.by, sel, a.groups); err != nil {
			return Invalid(err, "")
		}
		accumulators = accumulators[1:]
		width += longest(c.arg, sel) + longest(c.by, sel)
	}
	const perGroup, perCall = 64, 64
	a.widest = max(a.widest, width)
	if a.table.Len() > 1 && !a.memory.fits(a.size+a.table.Len()*(perGroup+perCall*len(a.accumulators)+a.widest)) {
		if err := a.spill(); err != nil {
			return err
		}
	}
	return a.out.run.progress(len(sel))
}

// number sets a.groups to the group of each row.
func (a *aggregate) number(sel []int32) {
	if len(a.keys) == 0 {
		a.table.Number(nil)
		a.groups = oneRecord[:len(sel)]
		return
	}
	a.data, a.ends = a.data[:0], a.ends[:0]
	for _, i := range sel {
		a.data = appendKey(a.data, a.keys, i)
		a.ends = append(a.ends, len(a.data))
	}
	before := a.table.Len()
	a.groups = a.table.NumberAll(a.groups[:0], a.data, a.ends)
	for g := before; g < a.table.Len(); g++ {
		a.size += len(a.table.Key(g))
	}
}

// addValues adds the entries of a call that needsValues.
func (a *aggregate) addValues(k int, sel []int32) error {
	c, order := &a.calls[k], []*vec.Column{a.calls[k].arg}
	if c.by != nil {
		order = []*vec.Column{c.by, c.arg}
	}
	a.sorts = true
	a.recent.Reset()
	for at, i := range sel {
		if order[0].IsNull(int(i)) {
			continue
		}
		a.data = append(append(a.data[:0], a.table.Key(int(a.groups[at]))...), tagValue)
		a.data = appendKey(binary.BigEndian.AppendUint32(a.data, uint32(k)), order, i)
		length := len(a.data)
		const maxRecent = 256 // bytes of a key
		if c.by != nil {
			a.data = vec.AppendRow(a.data, order[1:], int(i))
		} else if known := a.recent.Len(); length <= maxRecent && int(a.recent.Number(a.data)) < known {
			continue
		}
		if err := a.sorter.add(spill.Entry{Tag: tagValue, Key: a.data[:length], Value: a.data[length:]}); err != nil {
			return err
		}
	}
	return nil
}

func (a *aggregate) appendCells(dst []byte, g int) []byte {
	for _, acc := range a.accumulators {
		dst = acc.Append(dst, g)
	}
	return dst
}

// spill moves all groups to the sorter.
func (a *aggregate) spill() error {
	a.sorts = true
	for g := range a.table.Len() {
		a.data = append(append(a.data[:0], a.table.Key(g)...), tagCells)
		length := len(a.data)
		a.data = a.appendCells(a.data, g)
		if err := a.sorter.add(spill.Entry{Tag: tagCells, Key: a.data[:length], Value: a.data[length:]}); err != nil {
			return err
		}
	}
	a.clear()
	return nil
}

// merge emits the groups of the sorter. The first entry of each has cells.
func (a *aggregate) merge(emit consumer) error {
	if err := a.spill(); err != nil {
		return err
	}
	g, open := &a.current, false
	err := a.sorter.each(keysAndValues, func(e spill.Entry) (err error) {
		if err := a.out.run.progress(1); err != nil {
			return err
		}
		if e.Tag == tagValue {
			return g.addValue(e)
		}
		key := e.Key[:len(e.Key)-1]
		if open && bytes.Equal(key, g.key) {
			return g.addCells(e.Value)
		}
		if open {
			err = a.finish(emit)
		}
		g.begin(key)
		g.cells = append(g.cells, e.Value...)
		open = true
		return err
	})
	if err == nil && open {
		err = a.finish(emit)
	}
	if err != nil {
		return err
	}
	return a.out.flush(emit)
}

func (g *group) begin(key []byte) {
	g.key = append(g.key[:0], key...)
	g.cells = g.cells[:0]
	g.previous = g.previous[:0]
	g.listBytes = 0
	clear(g.distinct)
	clear(g.lists)
	g.memory.release()
}

func (g *group) addCells(cells []byte) (err error) {
	if len(cells) == 0 {
		return nil
	}
	if g.merged, err = aggcell.Merge(g.merged[:0], g.cells, cells); err != nil {
		return Invalid(err, "")
	}
	g.cells, g.merged = g.merged, g.cells
	return nil
}

func (g *group) addValue(e spill.Entry) error {
	k := binary.BigEndian.Uint32(e.Key[len(g.key)+1:])
	if len(e.Value) == 0 {
		if !bytes.Equal(e.Key, g.previous) {
			g.distinct[k]++
			g.previous = append(g.previous[:0], e.Key...)
		}
		return nil
	}
	v, _, err := value.DecodeBinary(e.Value)
	if err != nil {
		return err
	}
	const copies = 2 // the list is encoded for the next operator
	size, _ := value.Measure(v, math.MaxInt32)
	g.lists[k] = append(g.lists[k], v)
	g.listBytes += copies * size
	return g.memory.pin(g.listBytes, "the list of one group")
}

// finish emits the current group.
func (a *aggregate) finish(emit consumer) (err error) {
	g, out := &a.current, a.out
	for key := g.key; len(key) > 0; {
		var v value.Value
		if v, key, err = value.ViewKey(key); err != nil {
			return err
		}
		out.data = value.AppendBinary(out.data, v)
	}
	if g.results, err = aggcell.Results(g.results[:0], g.cells); err != nil {
		return Invalid(err, "")
	}
	results := g.results
	for k, c := range a.calls {
		switch c.Func {
		case aggfunc.CountDistinct:
			out.data = value.AppendBinaryInt(out.data, g.distinct[k])
		case aggfunc.CollectBy:
			out.data = value.AppendBinary(out.data, value.ListOf(g.lists[k]))
		default:
			out.data, results = value.AppendBinary(out.data, results[0]), results[1:]
		}
	}
	return out.endRow(emit)
}

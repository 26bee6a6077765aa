package execute

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// partitions reads the input of a Rank or an Over, sorted by its partitions and within them.
type partitions struct {
	in          *rows
	keys, order []*vec.Column
	carried     []*vec.Column
	arguments   []*vec.Column // of the calls of an Over
	out         *buffer       // has the carried columns, and then those of the node

	begun                bool
	key, last, lastOrder []byte
	scratch              account // of the copies of one row
}

func (c *compiler) partitions(n *node, need []id, w want, keep int64) *partitions {
	w = c.below(n, w)
	for _, key := range n.Keys {
		w.order = append(w.order, algebra.Sort{Column: key})
	}
	w.order = append(w.order, n.Order...)
	for _, tie := range n.Ties {
		w.order = append(w.order, algebra.Sort{Column: tie})
	}
	w.limited = n.Limit > 0 && len(n.Keys) == 0
	carried := among(n.In[0], need)
	read := among(n.In[0], carried, n.Keys, algebra.Sorted(n.Order), algebra.ColumnsOf(n.Expressions()...))
	in := c.ordered(n.In[0], read, w, func() int64 { return keep })
	return &partitions{
		in: in, keys: in.all(n.Keys), order: in.all(algebra.Sorted(n.Order)), carried: in.all(carried),
		out: c.newBuffer(n, slices.Concat(carried, algebra.IDs(n.Into))), scratch: c.account(),
	}
}

// each calls take for each row. first says that it begins a partition, and tied that it ties with the row before.
func (p *partitions) each(take func(i int32, first, tied bool) error) error {
	p.begun = false
	p.out.reset()
	return p.in.run(func(sel []int32) error {
		size := 3*widest(sel, p.keys, p.order) + widest(sel, p.carried, p.arguments)
		if err := p.scratch.pin(size, "a row of a window function"); err != nil {
			return err
		}
		for _, i := range sel {
			p.key = appendKey(p.key[:0], p.keys, i)
			first := !p.begun || !bytes.Equal(p.key, p.last)
			p.begun = true
			p.key, p.last = p.last, p.key
			p.key = appendKey(p.key[:0], p.order, i)
			tied := !first && bytes.Equal(p.key, p.lastOrder)
			p.key, p.lastOrder = p.lastOrder, p.key
			if err := take(i, first, tied); err != nil {
				return err
			}
		}
		return p.out.run.progress(len(sel))
	})
}

func (c *compiler) rank(n *node, need []id, w want) *rows {
	keep := int64(keepAll)
	if n.Limit > 0 && len(n.Keys) == 0 && n.Ranking == algebra.RowNumber {
		keep = n.Limit
	}
	p, enough := c.partitions(n, need, w, keep), errors.New("no further row has a low rank")
	return &rows{frame: p.out.frame, run: func(emit consumer) error {
		var number, rank int64
		err := p.each(func(i int32, first, tied bool) error {
			if first {
				number, rank = 0, 0
			}
			number++
			switch {
			case tied && n.Ranking != algebra.RowNumber:
			case n.Ranking == algebra.Dense:
				rank++
			default:
				rank = number
			}
			switch {
			case n.Limit == 0 || rank <= n.Limit:
				p.out.data = value.AppendBinaryInt(vec.AppendRow(p.out.data, p.carried, int(i)), rank)
				return p.out.endRow(emit)
			case len(n.Keys) == 0:
				return enough
			}
			return nil
		})
		if err != nil && !errors.Is(err, enough) {
			return err
		}
		return p.out.flush(emit)
	}}
}

// over computes functions over frames that end at the current row, or at its last peer if they have a span.
type over struct {
	*partitions
	calls []call
	// A frame has at most width rows, or reaches back by span. Without both, it begins with its partition.
	width int
	span  time.Duration

	functions []frameFunction // by call
	lookBack  int             // how many rows before the current one a function reads
	needsAll  bool            // a function reads all rows of the frame
	held      []heldRow       // the last rows of the partition
	inFrame   int             // how many of the last rows are in the frame
	waiting   [][]byte        // the carried columns of the peers that have no result yet
	results   []byte

	heldBytes, waitingBytes int
	memory                  account
}

// heldRow has the two arguments of each call.
type heldRow struct {
	at   value.Value // for a span
	args [][2]value.Value
	size int
}

func (c *compiler) over(n *node, need []id, w want) *rows {
	o := &over{partitions: c.partitions(n, need, w, keepAll), width: int(n.Rows), span: n.Range, memory: c.account()}
	o.in, o.calls = c.calls(n, o.in)
	o.arguments = argumentsOf(o.calls)
	return &rows{frame: o.out.frame, run: o.run}
}

func (o *over) slides() bool { return o.width > 0 || o.span > 0 }

func (o *over) run(emit consumer) error {
	o.waiting, o.waitingBytes = o.waiting[:0], 0
	defer func() {
		o.held, o.functions = nil, nil
		o.memory.release()
	}()
	err := o.each(func(i int32, first, tied bool) error {
		if !tied || o.span == 0 {
			if err := o.emitWaiting(emit); err != nil {
				return err
			}
		}
		if first {
			o.beginPartition()
		}
		row := vec.AppendRow(nil, o.carried, int(i))
		o.waiting = append(o.waiting, row)
		o.waitingBytes = o.waitingBytes + len(row) + value.Size
		return o.add(i)
	})
	if err == nil {
		err = o.emitWaiting(emit)
	}
	if err != nil {
		return err
	}
	return o.out.flush(emit)
}

func (o *over) beginPartition() {
	o.held = nil
	o.heldBytes = 0
	o.inFrame = 0
	o.functions = o.functions[:0]
	for k := range o.calls {
		o.functions = append(o.functions, o.newFunction(k))
	}
}

// add moves the frame to a row.
func (o *over) add(i int32) error {
	row := o.hold(i)
	o.held = append(o.held, row)
	o.heldBytes += row.size
	o.inFrame++
	for k, f := range o.functions {
		if err := f.change(row.args[k], false); err != nil {
			return Invalid(err, "")
		}
	}
	for o.slides() && o.hasLeft(&o.held[len(o.held)-o.inFrame], &row) {
		for k, f := range o.functions {
			if err := f.change(o.held[len(o.held)-o.inFrame].args[k], true); err != nil {
				return Invalid(err, "")
			}
		}
		o.inFrame--
	}
	keep := o.lookBack + 1
	if o.slides() || o.needsAll {
		keep = max(keep, o.inFrame)
	}
	for len(o.held) > keep {
		o.heldBytes -= o.held[0].size
		o.held[0], o.held = heldRow{}, o.held[1:]
	}
	return o.memory.pin(o.heldBytes+o.waitingBytes, "the frame of a window function")
}

func (o *over) hold(i int32) heldRow {
	row := heldRow{args: make([][2]value.Value, len(o.calls)), size: 3 * value.Size}
	if o.span > 0 {
		row.at = o.order[0].Value(int(i))
	}
	for k, c := range o.calls {
		for a, column := range [...]*vec.Column{c.arg, c.by} {
			if column != nil {
				row.args[k][a] = column.Value(int(i)).Clone()
			}
			size, _ := value.Measure(row.args[k][a], math.MaxInt32)
			row.size += size
		}
	}
	return row
}

// hasLeft reports whether the first row of the frame is not in that of the current row.
func (o *over) hasLeft(first, current *heldRow) bool {
	switch {
	case o.width > 0:
		return o.inFrame > o.width
	case first.at.IsNull(): // nulls come first, and tie
		return !current.at.IsNull()
	case value.Compare(first.at, current.at) == 0:
		return false
	}
	return first.at.Time().Before(current.at.Time().Add(-o.span))
}

func (o *over) emitWaiting(emit consumer) error {
	if len(o.waiting) == 0 {
		return nil
	}
	o.results = o.results[:0]
	for _, f := range o.functions {
		v, err := f.result()
		if err != nil {
			return Invalid(err, "")
		}
		o.results = value.AppendBinary(o.results, v)
	}
	waiting := o.waiting
	o.waiting, o.waitingBytes = o.waiting[:0], 0
	for _, row := range waiting {
		o.out.data = append(o.out.data, row...)
		if err := o.out.add(o.results, emit); err != nil {
			return err
		}
	}
	return nil
}
